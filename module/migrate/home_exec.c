// SPDX-License-Identifier: GPL-2.0
/*
 * Brings a process home to execute a program that gains privileges, which a view does not grant,
 * that the file server may not read, or that has another ABI than the probed system calls.
 *
 * This is a binary format that comes before the others and loads nothing itself. A child of
 * vfork(2) shares its parent's memory and cannot migrate. It therefore first executes a trampoline,
 * which releases the parent and repeats the execve(2). The trampoline is unprivileged. Each use has
 * its own copy, which migrates like a memfd.
 */
#include <linux/binfmts.h>
#include <linux/elf.h>
#include <linux/file.h>
#include <linux/fs_struct.h>
#include <linux/highmem.h>
#include <linux/module.h>
#include <linux/shmem_fs.h>
#include <linux/stringify.h>
#include <linux/unistd.h>
#include <linux/xattr.h>

#include "compat/compat.h"
#include "migrate/home_disk.h"
#include "migrate/home_exec.h"
#include "process/baseline.h"
#include "process/recall.h"
#include "remote/homefs.h"

#define LOAD_ADDRESS	0x400000
#define WHY \
	"runs a program that is set-user-ID, set-group-ID, unreadable, not x86-64 or has capabilities"

/* execve(argv[0], argv + 1, envp). After a failure it exits with 126, like a shell. */
asm(".pushsection .rodata\n"
	"ctm_trampoline:\n"
	"	mov (%rsp), %rax\n"
	"	mov 8(%rsp), %rdi\n"
	"	lea 16(%rsp), %rsi\n"
	"	lea (%rsi, %rax, 8), %rdx\n"
	"	mov $" __stringify(__NR_execve) ", %eax\n"
	"	syscall\n"
	"	mov $2, %edi\n"
	"	lea 1f(%rip), %rsi\n"
	"	mov $ctm_trampoline_end - 1f, %edx\n"
	"	mov $" __stringify(__NR_write) ", %eax\n"
	"	syscall\n"
	"	mov $126, %edi\n"
	"	mov $" __stringify(__NR_exit_group) ", %eax\n"
	"	syscall\n"
	"1:	.ascii \"continuum: cannot execute this program at the job's home;\"\n"
	"	.ascii \" see continuumctl explain\\n\"\n"
	"ctm_trampoline_end:\n"
	".popsection");

struct trampoline {
	struct elf64_hdr head;
	struct elf64_phdr segment;
	u8 code[];
};

static void fill_trampoline(struct trampoline *t)
{
	size_t size = ctm_trampoline_end - ctm_trampoline;

	t->head = (struct elf64_hdr){
		.e_ident = { ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB,
			     EV_CURRENT },
		.e_type = ET_EXEC, .e_machine = EM_X86_64, .e_version = EV_CURRENT,
		.e_entry = LOAD_ADDRESS + sizeof(*t), .e_ehsize = sizeof(t->head),
		.e_phoff = sizeof(t->head), .e_phentsize = sizeof(t->segment), .e_phnum = 1,
	};
	t->segment = (struct elf64_phdr){
		.p_type = PT_LOAD, .p_flags = PF_R | PF_X, .p_vaddr = LOAD_ADDRESS,
		.p_filesz = PAGE_SIZE, .p_memsz = PAGE_SIZE, .p_align = PAGE_SIZE,
	};
	memcpy(t->code, ctm_trampoline, size);
}

/* Have the kernel execute the trampoline, as it would the interpreter of a script. */
static int use_trampoline(struct linux_binprm *bprm)
{
	struct page *page;
	struct file *f;
	int err = copy_string_kernel(bprm->interp, bprm);

	if (err)
		return err;
	bprm->argc++;
	f = shmem_file_setup("memfd:continuum-exec", PAGE_SIZE, CTM_SHMEM_NORESERVE);
	if (IS_ERR(f))
		return PTR_ERR(f);
	/* kernel_write() would obey RLIMIT_FSIZE. */
	page = shmem_read_mapping_page(f->f_mapping, 0);
	err = PTR_ERR_OR_ZERO(page);
	if (!err) {
		fill_trampoline(page_address(page));
		set_page_dirty(page);
		put_page(page);
		err = deny_write_access(f);
	}
	if (err)
		fput(f);
	else
		bprm->interpreter = f;
	return err;
}

/* The kernel ignores the privileges of a script. Its interpreter comes here next. */
static bool gains_privileges(const struct linux_binprm *bprm)
{
	struct inode *inode = file_inode(bprm->file);

	if (task_no_new_privs(current) || memcmp(bprm->buf, ELFMAG, SELFMAG))
		return false;
	return inode->i_mode & S_ISUID || (inode->i_mode & S_ISGID && inode->i_mode & 0010) ||
	       __vfs_getxattr(bprm->file->f_path.dentry, inode, XATTR_NAME_CAPS, NULL, 0) > 0;
}

static bool is_unreadable(const struct linux_binprm *bprm)
{
	return !memcmp(bprm->buf, CTM_VIEW_UNREADABLE, sizeof(CTM_VIEW_UNREADABLE));
}

static bool is_32_bit(const struct linux_binprm *bprm)
{
	return !memcmp(bprm->buf, ELFMAG, SELFMAG) && bprm->buf[EI_CLASS] == ELFCLASS32;
}

/* Return 0 if home has a handler for the program, -ENODATA if it has none, or another error. */
static int ask_home(const struct linux_binprm *bprm)
{
	char name[XATTR_NAME_MAX + 1];
	struct path root;
	int err = -EOPNOTSUPP;

	scnprintf(name, sizeof(name), CTM_VIEW_XATTR_FORMAT "%*phN%s", CTM_VIEW_FORMAT_BYTES,
		  bprm->buf, strrchr(bprm->interp, '.') ?: "");
	get_fs_root(current->fs, &root);
	if (ctm_fs_view(root.dentry->d_sb))
		err = __vfs_getxattr(root.dentry, d_inode(root.dentry), name, NULL, 0);
	path_put(&root);
	return err;
}

/* Keep this host's binfmt_misc from matching. Unlike zeros, blanks do not start modprobe. */
static int hide_format(struct linux_binprm *bprm)
{
	memset(bprm->buf, ' ', sizeof(bprm->buf));
	return bprm_change_interp("", bprm);
}

/*
 * Return 1 if the program should run at home, whose binfmt_misc may know its format; otherwise 0 or
 * -ENOMEM. The trampoline cannot return ENOEXEC, so home is asked first. Without an answer, text
 * stays here, because a shell runs it after ENOEXEC. For a shell, a binary has a NUL in its first
 * line.
 */
static int check_format(struct linux_binprm *bprm)
{
	const struct elf64_hdr *elf = (const void *)bprm->buf;
	size_t size = min_t(u64, i_size_read(file_inode(bprm->file)), sizeof(bprm->buf));
	size_t text = strnlen(bprm->buf, size);
	bool is_elf = !memcmp(bprm->buf, ELFMAG, SELFMAG);
	int err;

	if (is_elf ? elf->e_machine == EM_X86_64 : !memcmp(bprm->buf, "#!", 2))
		return 0;
	err = ask_home(bprm);
	if (err == -ENODATA)
		return hide_format(bprm);
	return !err || is_elf || (text < size && !memchr(bprm->buf, '\n', text));
}

static int check_program(struct linux_binprm *bprm)
{
	struct ctm_process *p = ctm_process_of_task(current);
	int ret = -ENOEXEC, foreign;
	bool must;

	if (!p)
		return ret;
	ctm_home_disk_exec(p);
	must = READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS &&
	       (gains_privileges(bprm) || is_unreadable(bprm) || is_32_bit(bprm));
	foreign = !must && READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS ? check_format(bprm) : 0;
	if (foreign < 0) {
		ret = foreign;
	} else if (must || foreign) {
		if (ctm_process_is_home(p))
			ctm_recall_note(p, WHY);
		else if (current->vfork_done &&
			 !(bprm->interp_flags & BINPRM_FLAGS_PATH_INACCESSIBLE))
			ret = use_trampoline(bprm);
		else
			ret = must ? ctm_recall(p, WHY) : ctm_recall_try(p, WHY);
		if (!must && ret == -EREMOTE)
			ret = -ENOEXEC;
	}
	if (ret == -ENOEXEC)
		ret = ctm_baseline_exec(p, bprm) ?: ret;
	ctm_process_put(p);
	return ret;
}

/* binfmt_misc also inserts itself before the others, so it has to be loaded earlier. */
MODULE_SOFTDEP("pre: binfmt_misc");

static struct linux_binfmt format = { .module = THIS_MODULE, .load_binary = check_program };

int ctm_home_exec_init(void)
{
	insert_binfmt(&format);
	return 0;
}

void ctm_home_exec_exit(void)
{
	unregister_binfmt(&format);
}
