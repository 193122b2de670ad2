/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/* The kernel's fields that sync.bpf.c reads. libbpf finds their offsets in the running kernel. */
#pragma once

#include <linux/types.h>

#define PF_EXITING 0x4
#define PF_IO_WORKER 0x10
#define PF_WQ_WORKER 0x20
#define PF_USER_WORKER 0x4000
#define PF_KTHREAD 0x200000
#define TASK_UNINTERRUPTIBLE 0x2
#define TASK_STOPPED 0x4
#define TASK_TRACED 0x8
#define TASK_NOLOAD 0x400
#define TASK_FROZEN 0x8000
#define MODE_TYPE 0170000
#define MODE_REGULAR 0100000
#define MODE_BLOCK 0060000
#define MODE_SOCKET 0140000
#define MAGIC_BTRFS 0x9123683e
#define MAGIC_OVERLAY 0x794c7630
#define MAGIC_FUSE 0x65735546
#define MAGIC_PIPE 0x50495045
#define MAGIC_PROC 0x9fa0
#define MAGIC_SYSFS 0x62656572
#define FAMILY_UNIX 1
#define SIGNAL_KILL 9
#define SIGNAL_FROM_KERNEL 1 /* SEND_SIG_PRIV */
#define OPEN_WRITES 3
#define OPEN_DSYNC 010000 /* O_SYNC includes it */
#define INODE_SYNC 1
#define MOUNT_SYNC 16
#define WRITE_FLAGS_SYNC 6 /* RWF_DSYNC | RWF_SYNC */
#define MSYNC_SYNC 4
#define OP_MASK 0xff
#define OP_READ 0
#define OP_WRITE 1
#define OP_FLUSH 2
#define OP_DISCARD 3

enum req_flag_bits { __REQ_SYNC, __REQ_META };
enum cgroup_subsys_id { io_cgrp_id };

/* clang-format off */
#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)
struct pt_regs___x86 { unsigned long di, si, dx, r10, r9, orig_ax; };
struct pt_regs___arm64 { __u64 regs[31], orig_x0; int syscallno; };

struct kernfs_node { const char* name; };
struct cgroup { struct kernfs_node* kn; int level; };
struct cgroup_subsys_state { struct cgroup* cgroup; };
struct css_set { struct cgroup_subsys_state* subsys[1]; struct cgroup* dfl_cgrp; };
struct blkcg { struct cgroup_subsys_state css; };
struct blkcg_gq { struct blkcg* blkcg; };

struct gendisk { struct block_device* part0; };
struct block_device { struct gendisk* bd_disk; __u32 bd_dev; };
struct sb_writers { int frozen; };
struct super_block {
    unsigned long s_flags, s_magic;
    struct block_device* s_bdev;
    struct sb_writers s_writers;
};
struct inode {
    unsigned short i_mode;
    unsigned i_flags;
    unsigned long i_ino;
    struct super_block* i_sb;
};
struct address_space { struct inode* host; };
struct folio { struct address_space* mapping; };
struct qstr { const unsigned char* name; };
struct dentry { struct qstr d_name; struct super_block* d_sb; };
struct path { struct dentry* dentry; };
struct file { struct inode* f_inode; unsigned f_flags; struct path f_path; void* private_data; };
struct fs_struct { struct path pwd; };
struct sock_common { unsigned short skc_family; };
struct upid { int nr; };
struct pid { struct upid numbers[1]; };
struct sock { struct sock_common __sk_common; struct pid* sk_peer_pid; };
struct socket { struct sock* sk; };
struct fdtable { unsigned max_fds; struct file** fd; };
struct files_struct { struct fdtable* fdt; };

struct bio_vec { void* bv_page; };
struct bio {
    struct block_device* bi_bdev;
    unsigned bi_opf;
    struct bio_vec* bi_io_vec;
    struct blkcg_gq* bi_blkg;
};
struct request_queue { struct gendisk* disk; };
struct request {
    struct request_queue* q;
    unsigned cmd_flags, __data_len;
    struct bio* bio;
};

struct workqueue_struct { char name[8]; };
struct pool_workqueue { struct workqueue_struct* wq; };
struct worker { struct pool_workqueue* current_pwq; };
struct kthread { void* data; };

struct io_cqe { int res, fd; };
struct io_kiocb { __u8 opcode; __u64 flags; struct io_cqe cqe; struct io_ring_ctx* ctx; };
struct io_rw { int flags; };
struct io_sync { int flags; };
struct io_rsrc_node { unsigned long file_ptr; };
struct io_rsrc_data { struct io_rsrc_node** nodes; };
struct io_file_table { void* files; struct io_rsrc_data data; };
struct io_submit_link { struct io_kiocb *head, *last; };
struct io_submit_state { struct io_submit_link link; };
struct io_ring_ctx { struct io_file_table file_table; struct io_submit_state submit_state; };

struct mm_struct { void* ioctx_table; };
struct signal_struct { struct { int counter; } live; struct mm_struct* oom_mm; };
struct cfs_rq { int throttle_count; };
struct sched_entity { __u64 sum_exec_runtime; struct cfs_rq* cfs_rq; };
struct sched_info { __u64 run_delay; };
struct task_struct {
    unsigned flags, __state, saved_state;
    int pid, tgid, exit_code, on_cpu;
    unsigned long nvcsw, nivcsw;
    unsigned in_iowait : 1, frozen : 1, in_memstall : 1;
    _Bool throttled;
    char comm[16];
    struct task_struct *real_parent, *group_leader;
    struct signal_struct* signal;
    struct mm_struct* mm;
    struct fs_struct* fs;
    struct files_struct* files;
    struct css_set* cgroups;
    void *worker_private, *memcg_in_oom, *io_uring;
    struct sched_entity se;
    struct sched_info sched_info;
};
#pragma clang attribute pop
/* clang-format on */
