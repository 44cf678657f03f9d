// SPDX-License-Identifier: GPL-2.0
/*
 * The state database, in SQLite.
 *
 * The daemon locks the file exclusively.  SQLite then needs no shared memory file, and can read
 * the database on a full disk.  The database and its log get their blocks in advance, so that it
 * can also be written: users can fill the disk, and not every file system reserves blocks for root.
 */
#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/io.h"
#include "database.h"

#define SPARE_FILE	DATABASE_FILE ".spare"
#define SCHEMA_VERSION	1
#define RESERVE_BYTES	(16 << 20)
#define TEXT_OF(x)	#x
#define TEXT(x)		TEXT_OF(x)

/* The members of struct ctm_entry that are columns.  The time of the end replaces the age. */
#define NUMBERS(X) \
	X(family) X(parent) X(state) X(flags) X(host) X(host_boot) X(leaving_to) X(epoch) X(hops) \
	X(uid) X(gid) X(status) X(end) X(cpu_ns) X(take_nr) X(offered) X(result_len) \
	X(pid_first) X(pid_count) X(pid_floor)
#define BLOBS(X)	X(result) X(comm) X(host_name) X(confinement) X(protection)
#define NAME(member)	", \"" #member "\""
#define PLACE(member)	", ?"
#define COLUMNS		"ended_at" NUMBERS(NAME) BLOBS(NAME)

static const char schema[] =
	"BEGIN;"
	"CREATE TABLE process (gpid INTEGER PRIMARY KEY, " COLUMNS ");"
	"CREATE TABLE start (gpid INTEGER PRIMARY KEY, uid, gid, detached, groups, origin);"
	"PRAGMA user_version = " TEXT(SCHEMA_VERSION) ";"
	"COMMIT;";

enum query { READ, PUT, DELETE, PUT_OWNER, FIND_OWNER, DELETE_OWNER, RUNS_AS, QUERIES };

static const char *const queries[QUERIES] = {
	[READ] = "SELECT gpid, " COLUMNS ", "
		 "gpid IN (SELECT family FROM process WHERE parent AND state & ?) "
		 "FROM process ORDER BY gpid",
	[PUT] = "REPLACE INTO process VALUES (?, ?" NUMBERS(PLACE) BLOBS(PLACE) ")",
	[DELETE] = "DELETE FROM process WHERE gpid = ?",
	[PUT_OWNER] = "REPLACE INTO start VALUES (?, ?, ?, ?, ?, ?)",
	[FIND_OWNER] = "SELECT uid, gid, detached, groups, origin FROM start WHERE gpid = ?",
	[DELETE_OWNER] = "DELETE FROM start WHERE gpid = ?",
	[RUNS_AS] = "SELECT uid FROM process WHERE gpid = ? AND \"end\" = 0 AND parent = 0",
};

static struct {
	sqlite3 *handle;
	sqlite3_stmt *statements[QUERIES];
	bool replacing;
	char error[160];
} db;

static int check(int code)
{
	int system = db.handle ? sqlite3_system_errno(db.handle) : 0;

	if (code == SQLITE_OK || code == SQLITE_DONE || code == SQLITE_ROW)
		return 0;
	if (code == SQLITE_FULL ||
	    ((code == SQLITE_IOERR || code == SQLITE_CANTOPEN) &&
	     (system == ENOSPC || system == EDQUOT))) {
		strcpy(db.error, "the disk is full");
		return -ENOSPC;
	}
	snprintf(db.error, sizeof(db.error), "%s", sqlite3_errmsg(db.handle));
	return code == SQLITE_CORRUPT || code == SQLITE_NOTADB || code == SQLITE_ERROR ? -EUCLEAN : -EIO;
}

const char *database_error(void)
{
	return db.error;
}

static int execute(const char *sql)
{
	return check(sqlite3_exec(db.handle, sql, NULL, NULL, NULL));
}

/* Run a query that returns one value, and store it as text. */
static int ask(const char *sql, char *answer, size_t room)
{
	sqlite3_stmt *s = NULL;
	int result = check(sqlite3_prepare_v2(db.handle, sql, -1, &s, NULL)) ?: check(sqlite3_step(s));
	const unsigned char *text = result ? NULL : sqlite3_column_text(s, 0);

	snprintf(answer, room, "%s", text ? (const char *)text : "");
	sqlite3_finalize(s);
	return result;
}

static int prepare_file(void)
{
	char answer[100];
	int result = execute("PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL;"
			     "PRAGMA synchronous = FULL; PRAGMA wal_autocheckpoint = 256") ?:
		     ask("PRAGMA quick_check(1)", answer, sizeof(answer));

	if (result)
		return result;
	if (strcmp(answer, "ok")) {
		snprintf(db.error, sizeof(db.error), "%s", strrchr(answer, '\n') ? strrchr(answer, '\n') + 1 : answer);
		return -EUCLEAN;
	}
	result = ask("PRAGMA user_version", answer, sizeof(answer));
	if (result || !strcmp(answer, TEXT(SCHEMA_VERSION)))
		return result;
	if (!strcmp(answer, "0"))
		return execute(schema);
	snprintf(db.error, sizeof(db.error), "a later version of Continuum has written it (format %s)", answer);
	return -EIO;
}

/* Each checkpoint truncates the database, but only to a multiple of the chunk size. */
static void reserve_room(void)
{
	int chunk = RESERVE_BYTES, log = open(DATABASE_FILE "-wal", O_WRONLY | O_CLOEXEC);
	sqlite3_int64 size = 1;

	fallocate(log, FALLOC_FL_KEEP_SIZE, 0, RESERVE_BYTES);
	close(log);
	sqlite3_file_control(db.handle, "main", SQLITE_FCNTL_CHUNK_SIZE, &chunk);
	sqlite3_file_control(db.handle, "main", SQLITE_FCNTL_SIZE_HINT, &size);
}

int database_open(void)
{
	int result;

	if (db.handle)
		return 0;
	close(open(DATABASE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));	/* for the mode */
	result = check(sqlite3_open(DATABASE_FILE, &db.handle));
	if (!result)
		sqlite3_busy_timeout(db.handle, 2000);
	result = result ?: prepare_file();
	for (int i = 0; i < QUERIES && !result; i++)
		result = check(sqlite3_prepare_v2(db.handle, queries[i], -1, &db.statements[i], NULL));
	if (result)
		database_close();
	else
		reserve_room();
	return result;
}

void database_close(void)
{
	for (int i = 0; i < QUERIES; i++) {
		sqlite3_finalize(db.statements[i]);
		db.statements[i] = NULL;
	}
	sqlite3_close(db.handle);
	db.handle = NULL;
}

void database_set_aside(void)
{
	database_close();
	rename(DATABASE_FILE, DATABASE_FILE ".damaged");
	rename(DATABASE_FILE "-wal", DATABASE_FILE ".damaged-wal");
}

int database_make_spare(void)
{
	int result;

	close(open(SPARE_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));	/* for the mode */
	result = execute("VACUUM INTO '" SPARE_FILE "'");
	if (result)
		unlink(SPARE_FILE);
	sync_directory(STATE_DIR);
	return result;
}

bool database_exists(void)
{
	return !access(DATABASE_FILE, F_OK) || !access(SPARE_FILE, F_OK);
}

bool database_use_spare(void)
{
	if (access(SPARE_FILE, F_OK))
		return false;
	database_set_aside();
	return !rename(SPARE_FILE, DATABASE_FILE) && !sync_directory(STATE_DIR);
}

void database_drop_spare(void)
{
	if (!unlink(SPARE_FILE))
		sync_directory(STATE_DIR);
}

/* ---- reading ---- */

/* Copy up to @room bytes of a column.  Return the column's size. */
static size_t get_blob(sqlite3_stmt *s, int column, void *to, size_t room)
{
	const void *blob = sqlite3_column_blob(s, column);
	size_t size = (size_t)sqlite3_column_bytes(s, column);

	if (blob)
		memcpy(to, blob, size < room ? size : room);
	return size;
}

static void get_entry(sqlite3_stmt *s, struct ctm_entry *e)
{
	sqlite3_int64 age = time(NULL) - sqlite3_column_int64(s, 1);
	int column = 2;

	*e = (struct ctm_entry){ .gpid = (__u64)sqlite3_column_int64(s, 0), .age_s = age > 0 ? age : 0 };
#define GET_NUMBER(member)	e->member = sqlite3_column_int64(s, column++);
#define GET_BLOB(member)	get_blob(s, column++, &e->member, sizeof(e->member));
	NUMBERS(GET_NUMBER)
	BLOBS(GET_BLOB)
}

int database_read(void (*each)(struct ctm_entry *entry, void *data), void *data)
{
	sqlite3_stmt *s = db.statements[READ];
	struct ctm_entry entry;
	int code;

	sqlite3_bind_int64(s, 1, DATABASE_UNSYNCED);
	while ((code = sqlite3_step(s)) == SQLITE_ROW) {
		get_entry(s, &entry);
		entry.state &= ~DATABASE_UNSYNCED;
		if (sqlite3_column_int(s, sqlite3_column_count(s) - 1))
			entry.flags |= CTM_ADOPT_FILE_LOSS;
		each(&entry, data);
	}
	code = check(code);
	sqlite3_reset(s);
	return code;
}

/* Return the statement of @query with @gpid as its first parameter. */
static sqlite3_stmt *about(enum query query, __u64 gpid)
{
	sqlite3_bind_int64(db.statements[query], 1, (sqlite3_int64)gpid);
	return db.statements[query];
}

bool database_find_owner(__u64 gpid, struct owner *owner)
{
	sqlite3_stmt *s = db.handle ? about(FIND_OWNER, gpid) : NULL;
	bool found = s && sqlite3_step(s) == SQLITE_ROW;
	size_t size;

	if (found) {
		*owner = (struct owner){
			.gpid = gpid,
			.uid = (uid_t)sqlite3_column_int64(s, 0),
			.gid = (gid_t)sqlite3_column_int64(s, 1),
			.detached = sqlite3_column_int(s, 2),
		};
		size = get_blob(s, 3, owner->groups, sizeof(owner->groups));
		owner->group_count = (unsigned int)(size / sizeof(gid_t));
		owner->has_origin = get_blob(s, 4, &owner->origin, sizeof(owner->origin)) == sizeof(owner->origin);
		found = size <= sizeof(owner->groups);
	}
	sqlite3_reset(s);
	return found;
}

bool database_runs_as(__u64 gpid, uid_t uid)
{
	sqlite3_stmt *s = db.handle ? about(RUNS_AS, gpid) : NULL;
	bool same = s && sqlite3_step(s) == SQLITE_ROW && sqlite3_column_int64(s, 0) == uid;

	sqlite3_reset(s);
	return same;
}

/* ---- writing ---- */

static int run(sqlite3_stmt *s)
{
	int result = check(sqlite3_step(s));

	sqlite3_reset(s);
	return result;
}

int database_begin(bool replace)
{
	db.replacing = replace;
	return database_open() ?: execute(replace ? "BEGIN; DELETE FROM process" : "BEGIN");
}

int database_put_owner(const struct owner *owner)
{
	sqlite3_stmt *s = about(PUT_OWNER, owner->gpid);

	sqlite3_bind_int64(s, 2, owner->uid);
	sqlite3_bind_int64(s, 3, owner->gid);
	sqlite3_bind_int(s, 4, owner->detached);
	sqlite3_bind_blob(s, 5, owner->groups, (int)(owner->group_count * sizeof(gid_t)), SQLITE_STATIC);
	sqlite3_bind_blob(s, 6, &owner->origin, owner->has_origin ? sizeof(owner->origin) : 0, SQLITE_STATIC);
	return run(s);
}

int database_put_entry(const struct ctm_entry *e)
{
	bool forgotten = e->state & CTM_ENTRY_FORGOTTEN;
	int result = !e->parent && (e->end || forgotten) ? run(about(DELETE_OWNER, e->gpid)) : 0;
	sqlite3_stmt *s = about(forgotten ? DELETE : PUT, e->gpid);
	int column = 3;

	if (result || forgotten)
		return result ?: run(s);
	sqlite3_bind_int64(s, 2, e->end ? time(NULL) - (time_t)e->age_s : 0);
#define PUT_NUMBER(member)	sqlite3_bind_int64(s, column++, (sqlite3_int64)e->member);
#define PUT_BLOB(member)	sqlite3_bind_blob(s, column++, &e->member, sizeof(e->member), SQLITE_STATIC);
	NUMBERS(PUT_NUMBER)
	BLOBS(PUT_BLOB)
	return run(s);
}

int database_end(int error)
{
	if (!error && db.replacing)
		error = execute("DELETE FROM start WHERE gpid NOT IN (SELECT gpid FROM process)");
	error = error ?: execute("COMMIT");
	if (error && db.handle && !sqlite3_get_autocommit(db.handle))
		sqlite3_exec(db.handle, "ROLLBACK", NULL, NULL, NULL);
	return error;
}
