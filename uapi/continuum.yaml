# SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note
#
# The generic netlink family "continuum" in the kernel's YNL format
# (Documentation/userspace-api/netlink/specs.rst). <linux/continuum_netlink.h> has the full
# documentation. selftests/build/netlink_spec checks that the header, this file and the module's
# attribute policies agree.
---
name: continuum
protocol: genetlink-c
uapi-header: linux/continuum_netlink.h
doc: Node control, listings and events for Continuum.

definitions:
  -
    type: enum
    name: nl-peer-state
    enum-name: ctm-nl-peer-state
    name-prefix: ctm-nl-peer-
    entries:
      -
        name: alive
        value: 1
        doc: The peer answers, or has announced that it is alive.
      -
        name: suspect
        value: 2
        doc: The peer has failed to answer a direct probe and indirect probes.
      -
        name: dead
        value: 3
        doc: The peer did not refute the suspicion in time. The node keeps trying to reconnect.
      -
        name: left
        value: 4
        doc: The peer has announced that it is leaving. The node does not reconnect.
  -
    type: enum
    name: nl-event
    enum-name: ctm-nl-event
    name-prefix: ctm-nl-ev-
    entries:
      -
        name: process-started
        value: 1
      -
        name: process-moved
        value: 2
      -
        name: process-ended
        value: 3
      -
        name: process-failed
        value: 4
        doc: A migration failed. The text says why.
      -
        name: process-budget
        value: 5
        doc: The process budget is exhausted. Sent once.
      -
        name: process-signalled
        value: 7
        doc: A signal was sent from this node. The text names it. At most 20 per second.
      -
        name: process-outage
        value: 8
        doc: An outage of the home node made a call fail. The text says why.
      -
        name: process-round
        value: 9
        doc: A round of pre-copy begins. The text has its figures.
      -
        name: process-restarted
        value: 10
        doc: A protected process runs again. The text says how much work is repeated.
      -
        name: process-unprotected
        value: 11
        doc: A checkpoint or a restart of a protected process has failed. The text says why.
      -
        name: process-protect
        value: 12
        doc: Other news about the protection of a process.
      -
        name: peer-alive
        value: 16
      -
        name: peer-suspect
        value: 17
      -
        name: peer-dead
        value: 18
      -
        name: peer-left
        value: 19

attribute-sets:
  -
    name: node
    enum-name: ctm-node-attr
    name-prefix: ctm-node-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: name
        type: string
        value: 2
        checks:
          max-len: 63
        doc: "Node name, unique in the cluster; letters, digits, '-', '_' and '.'."
      -
        name: id
        type: u32
        value: 3
        doc: Node id, not 0; derived from the machine id.
      -
        name: machine-id
        type: binary
        value: 4
        checks:
          exact-len: 16
        doc: The machine id, or a hash of it.
      -
        name: cluster
        type: string
        value: 5
        checks:
          max-len: 63
        doc: Name of the cluster.
      -
        name: key
        type: binary
        value: 6
        checks:
          exact-len: 32
        doc: The cluster key.
      -
        name: key-old
        type: binary
        value: 7
        checks:
          exact-len: 32
        doc: A second key to accept during key rotation.
      -
        name: addr
        type: binary
        value: 8
        checks:
          max-len: 16
        doc: 4 (IPv4) or 16 (IPv6) bytes in network order.
      -
        name: port
        type: u16
        value: 9
        doc: UDP and TCP port; 0 means 7117.
      -
        name: encrypt
        type: u8
        value: 10
        checks:
          max: 1
        doc: Encrypt TCP traffic.
      -
        name: allow-root
        type: u8
        value: 11
        checks:
          max: 1
        doc: Accept incoming processes of uid 0.
      -
        name: accepting
        type: u8
        value: 12
        checks:
          max: 1
        doc: Accept incoming processes.
      -
        name: page
        type: u64
        value: 13
        doc: Address of a page of the caller's memory, used to pass keys to kernel TLS.
      -
        name: force
        type: flag
        value: 14
        doc: Go down even if the node has processes.
      -
        name: up
        type: u8
        value: 15
        doc: 1 while the node is up.
      -
        name: abi-version
        type: u32
        value: 16
        doc: CTM_ABI_VERSION of the module.
      -
        name: boot
        type: u64
        value: 17
        doc: Boot id, new at each node-up.
      -
        name: peers
        type: u32
        value: 18
        doc: Number of live nodes, including this one.
      -
        name: processes
        type: u32
        value: 19
        doc: Number of processes that run on this node.
      -
        name: mode
        type: string
        value: 20
        doc: One of normal, ejecting or draining.
      -
        name: load
        type: u32
        value: 21
        doc: The load figure L (pressure divided by live nodes), in thousandths.
      -
        name: pressure
        type: u32
        value: 22
        doc: Pressure (cpu + 2 * mem), in thousandths, 0 to 300000.
      -
        name: cpu
        type: u32
        value: 23
        doc: CPU usage, in thousandths of a percent.
      -
        name: mem
        type: u32
        value: 24
        doc: Unavailable memory, in thousandths of a percent.
      -
        name: runnable
        type: u32
        value: 25
        doc: Runnable tasks per CPU, in thousandths.
      -
        name: free-mib
        type: u32
        value: 26
        doc: Available memory, in MiB.
      -
        name: vdso-id
        type: binary
        value: 27
        checks:
          max-len: 20
        doc: Build id of the vDSO.
      -
        name: xfeatures
        type: u64
        value: 28
        doc: Extended state components available to user programs.
      -
        name: xstate-size
        type: u32
        value: 29
        doc: Size in bytes.
      -
        name: daemon
        type: u8
        value: 30
        doc: 1 if a page is registered and its owner is alive.
      -
        name: counters
        type: nest
        value: 31
        nested-attributes: counters
      -
        name: seeds
        type: nest
        value: 32
        nested-attributes: seeds
      -
        name: tick
        type: string
        value: 33
        doc: The tick source; one of ftrace, hrtimer or none.
      -
        name: tick-why
        type: string
        value: 34
        doc: Why the preferred tick source is not used.
      -
        name: ticks
        type: u64
        value: 35
        doc: Ticks seen on all CPUs.
      -
        name: tick-hits
        type: u64
        value: 36
        doc: Ticks that interrupted a Continuum process.
      -
        name: t-high
        type: u32
        value: 37
        doc: Pressure above which the node sheds load, in thousandths.
      -
        name: t-low
        type: u32
        value: 38
        doc: Pressure below which a peer is a candidate destination; at least 20000 below t-high.
      -
        name: valve
        type: u8
        value: 39
        checks:
          max: 1
        doc: Enable the load balancer.
      -
        name: watchdog
        type: u8
        value: 40
        checks:
          max: 1
        doc: Also shed load below t-high if the CPUs are contended.
      -
        name: contention
        type: u8
        value: 41
        checks:
          max: 1
        doc: Contention requires more runnable tasks than CPUs.
      -
        name: drain
        type: u8
        value: 42
        checks:
          max: 2
        doc: 1 migrates unpinned processes away, 2 also pinned ones, and 0 stops draining.
      -
        name: drained
        type: u8
        value: 43
        doc: 1 if the node is draining and no remaining process can be migrated.
      -
        name: family-budget
        type: u32
        value: 44
        checks:
          min: 1
        doc: Maximum number of processes in each family whose home is this node.
      -
        name: blocks-node-mib
        type: u32
        value: 45
        doc: Quota for all blocks on this node, in MiB; 0 uses the module parameter.
      -
        name: blocks-owner-mib
        type: u32
        value: 46
        doc: Block quota for each family and each user, in MiB; 0 uses the module parameter.
      -
        name: restorers
        type: u32
        value: 47
        doc: Number of standby keepers that are waiting for an incoming process.
      -
        name: home-timeout
        type: u32
        value: 48
        checks:
          min: 1
        doc: Seconds for which processes on this node wait for a home that is down or cut off.
      -
        name: pause
        type: u8
        value: 49
        checks:
          max: 1
        doc: 1 pauses the remote files of this node's detached processes; 0 serves them again.
      -
        name: max-downtime
        type: u32
        value: 50
        checks:
          min: 1
        doc: The downtime in milliseconds that migrations from this node aim for.
  -
    name: counters
    enum-name: ctm-counter-attr
    name-prefix: ctm-counter-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: item
        type: nest
        value: 2
        nested-attributes: counters
        multi-attr: true
        doc: One for each counter.
      -
        name: name
        type: string
        value: 3
      -
        name: value
        type: u64
        value: 4
  -
    name: seeds
    enum-name: ctm-seed-attr
    name-prefix: ctm-seed-a-
    attributes:
      -
        name: item
        type: nest
        value: 1
        nested-attributes: peer
        multi-attr: true
        doc: One for each seed, with addr and port.
  -
    name: peer
    enum-name: ctm-peer-attr
    name-prefix: ctm-peer-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: id
        type: u32
        value: 2
        doc: Node id.
      -
        name: name
        type: string
        value: 3
        checks:
          max-len: 63
      -
        name: boot
        type: u64
        value: 4
        doc: Boot id.
      -
        name: addr
        type: binary
        value: 5
        checks:
          max-len: 16
        doc: 4 (IPv4) or 16 (IPv6) bytes in network order.
      -
        name: port
        type: u16
        value: 6
      -
        name: background
        type: flag
        value: 7
        doc: Reply without waiting for the peer.
      -
        name: state
        type: u32
        value: 8
        enum: nl-peer-state
      -
        name: age-ms
        type: u32
        value: 9
        doc: Milliseconds since the last message from the peer or update about it.
      -
        name: load
        type: u32
        value: 10
        doc: The load figure L (pressure divided by live nodes), in thousandths.
      -
        name: pressure
        type: u32
        value: 11
        doc: Pressure (cpu + 2 * mem), in thousandths.
      -
        name: cpu
        type: u32
        value: 12
        doc: CPU usage, in thousandths of a percent.
      -
        name: mem
        type: u32
        value: 13
        doc: Unavailable memory, in thousandths of a percent.
      -
        name: runnable
        type: u32
        value: 14
        doc: Runnable tasks per CPU, in thousandths.
      -
        name: free-mib
        type: u32
        value: 15
        doc: Available memory, in MiB.
      -
        name: processes
        type: u32
        value: 16
        doc: Number of processes that run on the peer.
      -
        name: accepting
        type: u8
        value: 17
      -
        name: compatible
        type: u8
        value: 18
        doc: 1 if processes from this node can run on the peer.
      -
        name: why
        type: string
        value: 19
        doc: Why the peer is not compatible.
      -
        name: mode
        type: string
        value: 20
        doc: One of normal, ejecting or draining.
      -
        name: cpu-level
        type: u8
        value: 21
        doc: The highest baseline x86-64-vN with which processes can move to the peer, or 0.
      -
        name: no-seed
        type: flag
        value: 22
        doc: Give the address up once it has answered, or after ten attempts.
  -
    name: process
    enum-name: ctm-process-attr
    name-prefix: ctm-process-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: ended
        type: flag
        value: 2
        doc: In a request, include exit records.
      -
        name: gpid
        type: u64
        value: 3
        doc: 32-bit home node id and 32-bit sequence number.
      -
        name: home
        type: u32
        value: 4
        doc: Node id.
      -
        name: host
        type: u32
        value: 5
        doc: Node id.
      -
        name: state
        type: u32
        value: 6
        doc: See enum ctm_state in linux/continuum.h.
      -
        name: pid
        type: u32
        value: 7
        doc: The leader's pid on its host.
      -
        name: uid
        type: u32
        value: 8
        doc: Real uid of the leader.
      -
        name: epoch
        type: u32
        value: 9
        doc: Number of ownership changes.
      -
        name: hops
        type: u32
        value: 10
        doc: Number of completed migrations.
      -
        name: ttl
        type: u32
        value: 11
        doc: Remaining time to live, in hops.
      -
        name: cpu-ns
        type: u64
        value: 12
      -
        name: rss
        type: u64
        value: 13
        doc: Resident memory, in bytes.
      -
        name: comm
        type: string
        value: 14
      -
        name: home-name
        type: string
        value: 15
      -
        name: host-name
        type: string
        value: 16
      -
        name: family
        type: u64
        value: 17
        doc: GPID of the first process of its family.
      -
        name: end
        type: u32
        value: 18
        doc: Why the process ended; see enum ctm_end in linux/continuum.h.
      -
        name: lease-ms
        type: u32
        value: 19
        doc: CPU time allowed without useful work; 0 for no lease.
      -
        name: protect-ms
        type: u32
        value: 20
        doc: Interval between its checkpoints; 0 if it is not protected.
      -
        name: restarts
        type: u32
        value: 21
        doc: The number of hosts that it has lost in quick succession.
      -
        name: saved-ns
        type: u64
        value: 22
        doc: CLOCK_REALTIME of its last checkpoint, or 0.
      -
        name: problem
        type: string
        value: 23
        doc: Why its last checkpoint or restart has failed, or empty.
      -
        name: flags
        type: u32
        value: 24
        doc: Bit 0 is set while it waits for a server that its home has saved to disk.
  -
    name: blocks
    enum-name: ctm-blocks-attr
    name-prefix: ctm-blocks-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: node
        type: u32
        value: 2
        doc: Node id.
      -
        name: node-name
        type: string
        value: 3
      -
        name: blocks
        type: u64
        value: 4
        doc: Number of blocks held.
      -
        name: bytes
        type: u64
        value: 5
        doc: Total size of the blocks held.
      -
        name: used
        type: u64
        value: 6
        doc: Bytes that count against the quota of the node.
      -
        name: limit
        type: u64
        value: 7
        doc: The quota of the node, in bytes.
      -
        name: owner-limit
        type: u64
        value: 8
        doc: Quota of each family and each user on the node, in bytes.
      -
        name: pinned
        type: u64
        value: 9
        doc: Blocks that a user has pinned.
      -
        name: under
        type: u64
        value: 10
        doc: Under-replicated blocks that the node has yet to copy.
      -
        name: in-flight
        type: u64
        value: 11
        doc: Blocks being sent or received.
      -
        name: copied
        type: u64
        value: 12
        doc: Total copies sent to peers by repair and rebalancing.
      -
        name: dropped
        type: u64
        value: 13
        doc: Total local copies dropped by repair and rebalancing.
      -
        name: corrupt
        type: u64
        value: 14
        doc: Total local copies that did not match their names.
      -
        name: repaired
        type: u64
        value: 15
        doc: Total corrupt copies that were replaced.
      -
        name: here
        type: flag
        value: 16
        doc: In a request, report only this node.
  -
    name: block
    enum-name: ctm-block-attr
    name-prefix: ctm-block-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: node
        type: u32
        value: 2
        checks:
          min: 1
        doc: Node id.
      -
        name: node-name
        type: string
        value: 3
      -
        name: from
        type: binary
        value: 4
        checks:
          exact-len: 32
        doc: The name at which the listing or the page starts.
      -
        name: error
        type: u32
        value: 5
        doc: The errno for a node that could not be listed.
      -
        name: name
        type: binary
        value: 6
        doc: BLAKE2s-256 of the content, 32 bytes.
      -
        name: len
        type: u32
        value: 7
        doc: Size in bytes.
      -
        name: copies
        type: u32
        value: 8
        doc: Number of copies that the cluster should keep.
      -
        name: corrupt
        type: flag
        value: 9
        doc: This copy does not match its name.
      -
        name: owner
        type: nest
        value: 10
        nested-attributes: owner
        multi-attr: true
  -
    name: owner
    enum-name: ctm-owner-attr
    name-prefix: ctm-owner-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: uid
        type: u32
        value: 2
        doc: The user who pinned the block, or who stored it for the family.
      -
        name: family
        type: u64
        value: 3
        doc: GPID of the first process of the owning family.
      -
        name: sealed
        type: flag
        value: 4
        doc: The block is part of a checkpoint of that protected process.
  -
    name: event
    enum-name: ctm-event-attr
    name-prefix: ctm-event-a-
    attributes:
      -
        name: pad
        type: pad
        value: 1
      -
        name: type
        type: u32
        value: 2
        enum: nl-event
      -
        name: time-ns
        type: u64
        value: 3
        doc: CLOCK_REALTIME.
      -
        name: gpid
        type: u64
        value: 4
        doc: The process, for process events.
      -
        name: node
        type: u32
        value: 5
        doc: Id of the peer, or of the current host of the process.
      -
        name: node-name
        type: string
        value: 6
      -
        name: text
        type: string
        value: 7
        doc: Human-readable details.
      -
        name: seq
        type: u64
        value: 8
        doc: Sequence number, from 1. In a request, list the events after this number.
      -
        name: stream
        type: u64
        value: 9
        doc: Identifies the sequence; changes each time that the module is loaded.

operations:
  name-prefix: ctm-cmd-
  list:
    -
      name: node-up
      value: 1
      doc: Bring the node up.
      attribute-set: node
      flags: [admin-perm]
      do:
        request:
          attributes: [name, id, machine-id, cluster, key, key-old, addr, port, encrypt,
            allow-root, accepting, page, t-high, t-low, valve,
            watchdog, contention, family-budget, blocks-node-mib, blocks-owner-mib,
            home-timeout, max-downtime]
    -
      name: node-down
      value: 2
      doc: Leave the cluster and take the node down.
      attribute-set: node
      flags: [admin-perm]
      do:
        request:
          attributes: [force]
    -
      name: node-set
      value: 3
      doc: Change settings while the node is up. If one is rejected, nothing changes.
      attribute-set: node
      flags: [admin-perm]
      do:
        request:
          attributes: [encrypt, allow-root, accepting, page, key, key-old, t-high, t-low,
            valve, watchdog, contention, family-budget, drain, blocks-node-mib,
            blocks-owner-mib, home-timeout, pause, max-downtime]
    -
      name: node-get
      value: 4
      doc: Get the status of the node, even while it is down.
      attribute-set: node
      do:
        reply:
          attributes: [up, abi-version, name, id, boot, cluster, addr, port, encrypt,
            allow-root, accepting, peers, processes, mode, load,
            pressure, cpu, mem, runnable, free-mib, vdso-id,
            xfeatures, xstate-size, daemon, counters, seeds, tick,
            tick-why, ticks, tick-hits, t-high, t-low, valve,
            watchdog, contention, family-budget, drained, blocks-node-mib,
            blocks-owner-mib, restorers, home-timeout, max-downtime]
    -
      name: peer-join
      value: 5
      doc: Join the cluster through a given node.
      attribute-set: peer
      flags: [admin-perm]
      do:
        request:
          attributes: [addr, port, background, no-seed]
    -
      name: peer-leave
      value: 6
      doc: Leave the cluster, or forget one peer that is dead or has left.
      attribute-set: peer
      flags: [admin-perm]
      do:
        request:
          attributes: [id, name]
    -
      name: peer-get
      value: 7
      doc: List all known nodes except this one.
      attribute-set: peer
      dump:
        reply:
          attributes: [id, name, boot, addr, port, state, age-ms, load, pressure, cpu, mem,
            runnable, free-mib, processes, accepting, compatible,
            why, mode, cpu-level]
    -
      name: process-get
      value: 8
      doc: List all processes in the cluster.
      attribute-set: process
      dump:
        request:
          attributes: [ended]
        reply:
          attributes: [gpid, home, host, state, pid, uid, epoch, hops, ttl, cpu-ns, rss,
            comm, home-name, host-name, family, end, lease-ms, protect-ms, restarts, saved-ns,
            problem, flags]
    -
      name: event
      value: 9
      doc: Notification about a process or a peer.
      attribute-set: event
      mcgrp: events
      event:
        attributes: [type, time-ns, gpid, node, node-name, text, seq, stream]
    -
      name: blocks-get
      value: 10
      doc: Get the block store statistics of each node.
      attribute-set: blocks
      dump:
        request:
          attributes: [here]
        reply:
          attributes: [node, node-name, blocks, bytes, used, limit, owner-limit, pinned,
            under, in-flight, copied, dropped, corrupt, repaired]
    -
      name: event-get
      value: 11
      doc: List recent events.
      attribute-set: event
      dump:
        request:
          attributes: [seq]
        reply:
          attributes: [type, time-ns, gpid, node, node-name, text, seq, stream]
    -
      name: block-get
      value: 12
      doc: List the blocks that the caller may read, grouped by node.
      attribute-set: block
      dump:
        request:
          attributes: [node, from]
        reply:
          attributes: [node, node-name, from, error, name, len, copies, corrupt, owner]

mcast-groups:
  list:
    -
      name: events
    -
      name: events-proc
    -
      name: events-nodes
