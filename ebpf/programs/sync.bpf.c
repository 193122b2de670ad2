/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/*
 * Times the syncs of one process and its children. The scheduler's events divide a call into
 * running, runnable and asleep; the clocks of its disk divide each sleep. See docs/STALLS.md.
 */
#include "sync_disk.bpf.h"

#include <asm-generic/errno.h>

#define PID_LEVELS_MAX 8
#define TICK_NS_MAX (10 * MS)
#define HELPER_AGE_MAX (1000 * MS)

struct helper {
    __u64 run_delay_ns;
    __u64 seen_ns;
};

const volatile promtact_u64 slow_ns = 0;
const volatile promtact_u32 wanted_pid = 0;
const volatile promtact_u32 wanted_namespace = 0;
const volatile promtact_u32 own_syncs = 0;
const volatile unsigned char calls_by_number[PROMTACT_SYSCALLS] = {};

promtact_u32 server; /* wanted_pid as the initial namespace knows it */
promtact_u32 started;
promtact_u64 lost;
promtact_u64 ring_calls;
promtact_u64 aio_calls;
promtact_u64 failed_calls;
promtact_u32 first_error;
promtact_u32 exit_status; /* of the server's thread that ended last */
promtact_u64 server_cgroup;
promtact_u64 last_superblock; /* for calls without a descriptor */
promtact_u64 paused_until_ns;
promtact_u64 helpers_ns; /* run-queue time of kernel threads that syncs depend on */

TABLE(calls, HASH, 4096, __u32, struct promtact_open_call);
TABLE(mounts, LRU_HASH, 4096, __u64, __u32); /* the disk of a superblock */
TABLE(helper, LRU_HASH, 4096, __u32, struct helper);

struct {
    __uint(type, BPF_MAP_TYPE_RINGBUF);
    __uint(max_entries, 2 << 20);
} promtact_events SEC(".maps");

static __always_inline int is_watched(struct task_struct* task) {
    return server && ((__u32)task->tgid == server || (__u32)task->real_parent->tgid == server);
}

static __always_inline struct promtact_open_call* call_of(struct task_struct* task) {
    if (!is_watched(task)) return 0;
    const __u32 thread = task->pid;
    return bpf_map_lookup_elem(&promtact_calls, &thread);
}

static __always_inline void recognise(struct task_struct* task) {
    struct pid* pid = BPF_CORE_READ(task, group_leader, thread_pid);
    const __u32 levels = BPF_CORE_READ(pid, level);
    char* numbers = (char*)pid + bpf_core_field_offset(pid->numbers);
    for (__u32 level = 0; level <= levels && level < PID_LEVELS_MAX; ++level) {
        struct upid* one = (void*)(numbers + level * bpf_core_type_size(struct upid));
        if ((__u32)BPF_CORE_READ(one, nr) == wanted_pid &&
            BPF_CORE_READ(one, ns, ns.inum) == wanted_namespace)
            server = BPF_CORE_READ(task, tgid);
    }
}

#define ARGUMENT(registers, x86, index)                                                            \
    (bpf_core_field_exists(((struct pt_regs___x86*)0)->di)                                         \
         ? BPF_CORE_READ((struct pt_regs___x86*)(registers), x86)                                  \
         : BPF_CORE_READ((struct pt_regs___arm64*)(registers), regs[index]))

static __always_inline struct file* file_of(struct task_struct* task, __u32 fd) {
    struct fdtable* table = task->files->fdt;
    struct file* file = 0;
    if (fd < table->max_fds) bpf_probe_read_kernel(&file, 8, BPF_CORE_READ(table, fd) + fd);
    return file;
}

static __always_inline __u32 kind_of_write(struct file* file, __u64 flags) {
    struct inode* inode = BPF_CORE_READ(file, f_inode);
    const __u32 type = BPF_CORE_READ(inode, i_mode) & MODE_TYPE;
    if (type != MODE_REGULAR && type != MODE_BLOCK) return PROMTACT_CALL_NONE;
    const int synchronous = flags & WRITE_FLAGS_SYNC || BPF_CORE_READ(file, f_flags) & OPEN_DSYNC ||
                            BPF_CORE_READ(inode, i_flags) & INODE_SYNC ||
                            BPF_CORE_READ(inode, i_sb, s_flags) & MOUNT_SYNC;
    return synchronous ? PROMTACT_CALL_SYNC_WRITE : PROMTACT_CALL_WRITE;
}

static __always_inline struct promtact_open_call* begin(struct task_struct* task, __u32 kind) {
    struct promtact_open_call call = {};
    call.timed.call = kind;
    call.timed.thread = task->pid;
    call.timed.began_ns = call.since_ns = bpf_ktime_get_ns();
    call.cpu_before_ns = task->se.sum_exec_runtime;
    call.wait = PROMTACT_WAIT_UNEXPLAINED;
    if (bpf_map_update_elem(&promtact_calls, &call.timed.thread, &call, BPF_ANY))
        __sync_fetch_and_add(&lost, 1);
    return bpf_map_lookup_elem(&promtact_calls, &call.timed.thread);
}

static __always_inline void finish(struct promtact_open_call* call, __u64 now) {
    struct promtact_timed_call* timed = &call->timed;
    const __u32 thread = timed->thread;
    long failed = 0;
    timed->took_ns = less(now, timed->began_ns);
    /* User space polls: waking it would cost more than all the rest. */
    if (timed->took_ns >= slow_ns) {
        failed = bpf_ringbuf_output(&promtact_events, timed, sizeof *timed, BPF_RB_NO_WAKEUP);
    } else if (timed->call <= PROMTACT_CALL_RING && !own_syncs) {
        const __u64 size = __builtin_offsetof(struct promtact_timed_call, began_ns);
        failed = bpf_ringbuf_output(&promtact_events, timed, size, BPF_RB_NO_WAKEUP);
    }
    if (failed) __sync_fetch_and_add(&lost, 1);
    bpf_map_delete_elem(&promtact_calls, &thread);
}

static __always_inline void locate(struct promtact_open_call* call, struct file* file) {
    call->superblock = last_superblock;
    if (file) {
        call->superblock = (__u64)BPF_CORE_READ(file, f_inode, i_sb);
        const void* name = BPF_CORE_READ(file, f_path.dentry, d_name.name);
        bpf_probe_read_kernel_str(call->timed.file, sizeof call->timed.file, name);
    }
    struct super_block* superblock = (void*)call->superblock;
    const __u32* known = bpf_map_lookup_elem(&promtact_mounts, &call->superblock);
    call->timed.disk = known ? *known : BPF_CORE_READ(superblock, s_bdev, bd_disk, part0, bd_dev);
    if (call->timed.call <= PROMTACT_CALL_RING || (own_syncs && !last_superblock))
        last_superblock = call->superblock;
}

SEC("tp_btf/sys_enter")
int promtact_enter(__u64* context) {
    __u64 number = context[1];
    barrier_var(number);
    if (number >= PROMTACT_SYSCALLS) return 0;
    __u32 kind = calls_by_number[number];
    if (kind == PROMTACT_CALL_NONE || !started) return 0;
    struct task_struct* task = bpf_get_current_task_btf();
    if (!server) {
        recognise(task);
        recognise(BPF_CORE_READ(task, real_parent));
    }
    if (!is_watched(task)) return 0;
    if (kind == PROMTACT_CALL_AIO || (kind == PROMTACT_CALL_RING && !own_syncs)) {
        __sync_fetch_and_add(kind == PROMTACT_CALL_AIO ? &aio_calls : &ring_calls, 1);
        return 0;
    }
    void* registers = (void*)context[0];
    struct file* file = 0;
    if (kind == PROMTACT_CALL_MSYNC) {
        if (!(ARGUMENT(registers, dx, 2) & MSYNC_SYNC)) return 0;
    } else if (kind != PROMTACT_CALL_RING) {
        file = file_of(task, ARGUMENT(registers, di, 0));
        if (!file) return 0;
    }
    if (kind == PROMTACT_CALL_WRITE || kind == PROMTACT_CALL_PWRITEV2)
        kind = kind_of_write(file, kind == PROMTACT_CALL_WRITE ? 0 : ARGUMENT(registers, r9, 5));
    if (kind == PROMTACT_CALL_NONE) return 0;
    struct promtact_open_call* call = begin(task, kind);
    if (!call) return 0;
    locate(call, file);
    if (kind <= PROMTACT_CALL_RING) server_cgroup = (__u64)io_cgroup(task);
    return 0;
}

/* Other errors answer a program that probes for a feature, or ask it to try again. */
static __always_inline int is_storage_error(long error) {
    return error == EIO || error == ENOSPC || error == EDQUOT || error == EROFS || error == EFBIG ||
           error == EUCLEAN || error == EBADMSG || error == ESTALE || error == ENOTCONN ||
           error == ECONNABORTED || error == ETIMEDOUT || error == ENOLINK || error == EREMOTEIO ||
           error == ENODATA || error == EILSEQ || error == ESHUTDOWN;
}

SEC("tp_btf/sched_process_exit")
int promtact_ended(__u64* context) {
    struct task_struct* task = (void*)context[0];
    if ((__u32)task->tgid == server) exit_status = task->exit_code;
    return 0;
}

SEC("tp_btf/sys_exit")
int promtact_exit(__u64* context) {
    struct task_struct* task = bpf_get_current_task_btf();
    struct promtact_open_call* call = call_of(task);
    if (!call) return 0;
    const __u64 now = bpf_ktime_get_ns();
    __u64 ran = now - call->timed.began_ns;
#pragma unroll
    for (int wait = 0; wait < PROMTACT_WAITS; ++wait)
        ran = less(ran, call->timed.wait_ns[wait]);
    /* The scheduler does not count what a hypervisor took. Its count lags by up to a tick. */
    const __u64 counted = task->se.sum_exec_runtime - call->cpu_before_ns;
    const __u64 worked = ran > counted + TICK_NS_MAX ? counted : ran;
    call->timed.wait_ns[PROMTACT_WAIT_FILESYSTEM] += worked;
    call->timed.wait_ns[PROMTACT_WAIT_UNEXPLAINED] += ran - worked;
    finish(call, now);
    const long error = -(long)context[1];
    if (!is_storage_error(error)) return 0;
    if (!first_error) first_error = error;
    __sync_fetch_and_add(&failed_calls, 1);
    return 0;
}

static __always_inline void charge(struct promtact_open_call* call, __u64 wait, __u64 ns) {
    barrier_var(wait);
    if (wait < PROMTACT_WAITS) call->timed.wait_ns[wait] += ns;
}

/* Returns the part of the sleep that the disk does not explain. */
static __always_inline __u64
charge_disk(struct promtact_open_call* call, const struct disk* disk, __u64 left) {
    __u64 busy[PROMTACT_DISK_WAITS];
    __u64 total = 0;
#pragma unroll
    for (int wait = 0; wait < PROMTACT_DISK_WAITS; ++wait) {
        busy[wait] = less(disk->clocks.busy_ns[wait], call->clocks.busy_ns[wait]);
        total += busy[wait];
    }
    const __u64 throttled =
        least(less(disk->released_ns, call->since_ns), less(left, busy[PROMTACT_WAIT_DEVICE]));
    call->timed.wait_ns[PROMTACT_WAIT_IO_LIMIT] += throttled;
    left -= throttled;
    /* The first request that completed may have started before the sleep. */
    const __u64 scale = total > left ? (left << 16) / total : 1 << 16;
#pragma unroll
    for (int wait = 0; wait < PROMTACT_DISK_WAITS; ++wait) {
        call->timed.wait_ns[wait] += busy[wait] * scale >> 16;
        left -= busy[wait] * scale >> 16;
    }
    if (2 * busy[PROMTACT_WAIT_NEIGHBOUR] > call->timed.wait_ns[PROMTACT_WAIT_NEIGHBOUR])
        call->timed.neighbour = disk->neighbour;
    call->timed.neighbour_bytes += disk->clocks.neighbour_bytes - call->clocks.neighbour_bytes;
    return left;
}

static __always_inline int is_over_quota(struct task_struct* task) {
    /* Newer kernels throttle each task as it returns to user space, older ones its run queue. */
    if (bpf_core_field_exists(task->throttled)) return task->throttled;
    if (!bpf_core_field_exists(((struct cfs_rq*)0)->throttle_count)) return 0;
    return BPF_CORE_READ(task, se.cfs_rq, throttle_count) > 0;
}

SEC("tp_btf/sched_wakeup")
int promtact_woken(__u64* context) {
    struct task_struct* task = (void*)context[0];
    struct promtact_open_call* call = call_of(task);
    if (!call || call->state != PROMTACT_THREAD_ASLEEP) return 0;
    const __u64 now = bpf_ktime_get_ns();
    __u64 left = less(now, call->since_ns);
    if (call->wait != PROMTACT_WAIT_FROZEN) {
        const struct disk* disk = find_disk(call->timed.disk);
        if (disk) left = charge_disk(call, disk, left);
        /* Without requests to go by, the file system may itself have waited for its storage. */
        if (!disk || !disk->completed_ns || disk->unknown_ns > call->since_ns)
            call->wait = PROMTACT_WAIT_UNEXPLAINED;
        const __u64 starved = least(left, helpers_ns - call->helpers_before_ns);
        call->timed.wait_ns[PROMTACT_WAIT_CPU] += starved;
        left -= starved;
    }
    charge(call, call->wait, left);
    call->since_ns = now;
    call->state = PROMTACT_THREAD_RUNNABLE;
    call->wait = is_over_quota(task) ? PROMTACT_WAIT_CPU_QUOTA : PROMTACT_WAIT_CPU;
    return 0;
}

static __always_inline void fall_asleep(struct promtact_open_call* call, struct task_struct* task) {
    struct super_block* superblock = (void*)call->superblock;
    const struct disk* disk = find_disk(call->timed.disk);
    if (disk) call->clocks = disk->clocks;
    call->helpers_before_ns = helpers_ns;
    call->state = PROMTACT_THREAD_ASLEEP;
    /* The width of `frozen` differs between kernels. */
    if (BPF_CORE_READ_BITFIELD_PROBED(superblock, s_writers.frozen)) {
        call->wait = PROMTACT_WAIT_FROZEN;
    } else if (
        call->timed.call == PROMTACT_CALL_RING || BPF_CORE_READ_BITFIELD_PROBED(task, in_iowait)) {
        call->wait = PROMTACT_WAIT_UNEXPLAINED;
    } else {
        call->wait = PROMTACT_WAIT_FILESYSTEM;
    }
}

static __always_inline void leave_cpu(struct task_struct* task, __u32 state) {
    const int stopped = state & (TASK_STOPPED | TASK_FROZEN) ||
                        (state && BPF_CORE_READ_BITFIELD_PROBED(task, frozen));
    const int throttled = !state && is_over_quota(task);
    struct promtact_open_call* call = call_of(task);
    if (!call && (stopped || throttled)) call = begin(task, PROMTACT_CALL_PAUSE);
    if (!call) return;
    call->since_ns = bpf_ktime_get_ns();
    call->state = PROMTACT_THREAD_RUNNABLE;
    call->wait = throttled ? PROMTACT_WAIT_CPU_QUOTA : PROMTACT_WAIT_CPU;
    if (stopped) {
        call->wait = PROMTACT_WAIT_STOPPED;
    } else if (state) {
        fall_asleep(call, task);
    }
}

SEC("tp_btf/sched_switch")
int promtact_switch(__u64* context) {
    struct task_struct* previous = (void*)context[1];
    const __u32 state = context[3];
    if (started && is_watched(previous)) leave_cpu(previous, (__u8)context[0] ? 0 : state);
    struct promtact_open_call* call = call_of((void*)context[2]);
    if (!call || call->state == PROMTACT_THREAD_RUNNING) return 0;
    const __u64 now = bpf_ktime_get_ns();
    const int pause = call->timed.call == PROMTACT_CALL_PAUSE;
    if (pause) {
        /* All threads are paused together; the first to run again reports it. */
        const __u64 reported = __sync_lock_test_and_set(&paused_until_ns, now);
        if (reported > call->since_ns) call->since_ns = now;
        call->timed.began_ns = call->since_ns;
    }
    if (call->state == PROMTACT_THREAD_ASLEEP)
        call->wait = PROMTACT_WAIT_UNEXPLAINED; /* a missed wake-up */
    charge(call, call->wait, less(now, call->since_ns));
    call->since_ns = now;
    call->state = PROMTACT_THREAD_RUNNING;
    call->wait = PROMTACT_WAIT_UNEXPLAINED;
    if (pause) finish(call, now);
    return 0;
}

/* A sync also waits while the journal's thread or a worker waits for a CPU. */
static __always_inline void note_helper(struct task_struct* task) {
    if (!bpf_core_field_exists(task->sched_info.run_delay)) return;
    const __u32 thread = task->pid;
    if (!thread || !(task->flags & (PF_KTHREAD | PF_IO_WORKER))) return;
    const struct helper now = {task->sched_info.run_delay, bpf_ktime_get_ns()};
    struct helper* before = bpf_map_lookup_elem(&promtact_helper, &thread);
    if (!before) {
        bpf_map_update_elem(&promtact_helper, &thread, &now, BPF_ANY);
        return;
    }
    const __u64 delay = less(now.run_delay_ns, before->run_delay_ns);
    if (now.seen_ns - before->seen_ns < HELPER_AGE_MAX + delay)
        __sync_fetch_and_add(&helpers_ns, delay);
    *before = now;
}

SEC("tp_btf/sched_waking")
int promtact_waking(__u64* context) {
    struct task_struct* waker = bpf_get_current_task_btf();
    if (waker->flags & (PF_KTHREAD | PF_IO_WORKER) && call_of((void*)context[0]))
        note_helper(waker);
    return 0;
}

SEC("tp_btf/writeback_dirty_folio")
int promtact_write(__u64* context) {
    struct task_struct* task = bpf_get_current_task_btf();
    struct address_space* mapping = (void*)context[1];
    if (!mapping || task->flags & PF_KTHREAD) return 0;
    /* Inode 1 holds the metadata of btrfs. */
    if ((mapping->host->i_mode & MODE_TYPE) != MODE_REGULAR || mapping->host->i_ino == 1) return 0;
    const __u64 key = (__u64)mapping;
    const struct owner* known = bpf_map_lookup_elem(&promtact_dirty, &key);
    struct owner owner = {PROMTACT_WAIT_OWN_IO, task->tgid};
    if (known && known->process == owner.process) return 0;
    if (!is_watched(task)) owner = as_neighbour(task, io_cgroup(task));
    bpf_map_update_elem(&promtact_dirty, &key, &owner, BPF_ANY);
    struct disk* disk = find_disk(mapping->host->i_sb->s_bdev->bd_disk->part0->bd_dev);
    if (disk) count_file(disk, owner.wait == PROMTACT_WAIT_NEIGHBOUR ? owner.process : 0);
    return 0;
}

static __always_inline struct owner owner_of(struct bio* bio, struct task_struct* task) {
    const struct owner own = {PROMTACT_WAIT_OWN_IO, 0};
    const struct owner journal = {PROMTACT_WAIT_FILESYSTEM, 0};
    const __u32 flags = bio->bi_opf;
    const int metadata = flags >> bpf_core_enum_value(enum req_flag_bits, __REQ_META) & 1;
    const int writes = (flags & OP_MASK) == OP_WRITE;
    if (writes && !metadata) {
        struct folio* folio = BPF_CORE_READ(bio, bi_io_vec, bv_page);
        const __u64 mapping = (__u64)BPF_CORE_READ(folio, mapping);
        const struct owner* writer = bpf_map_lookup_elem(&promtact_dirty, &mapping);
        if (writer) return *writer;
    }
    if (is_watched(task)) return metadata ? journal : own;
    struct cgroup* group = bio_cgroup(bio);
    if (task->flags & PF_KTHREAD) {
        const int awaited = flags >> bpf_core_enum_value(enum req_flag_bits, __REQ_SYNC) & 1;
        /* Write-back is no part of the server's sync, so its time is not the device's. */
        const int background = !awaited || work_queue_of(task) == WRITEBACK_QUEUE;
        const struct owner kernel = {PROMTACT_WAIT_FILESYSTEM, background ? UNKNOWN_PROCESS : 0};
        if (metadata) return kernel;
        if (BPF_CORE_READ(group, level) > 0) {
            if ((__u64)group == server_cgroup) return own;
        } else if (writes && awaited) {
            return kernel;
        }
    }
    return as_neighbour(task, group);
}

/* btrfs and overlays name no disk in their superblock, so it is learnt from what a call submits. */
static __always_inline struct disk* note_bio(struct bio* bio, struct task_struct* task) {
    const __u32 number = bio->bi_bdev->bd_disk->part0->bd_dev;
    struct disk* disk = find_disk(number);
    struct promtact_open_call* call = call_of(task);
    if (call && call->timed.call <= PROMTACT_CALL_RING && (call->timed.disk != number || !disk)) {
        if (!disk) add_disk(number);
        disk = find_disk(number);
        call->timed.disk = number;
        if (call->timed.file[0] || own_syncs)
            bpf_map_update_elem(&promtact_mounts, &call->superblock, &number, BPF_ANY);
    }
    if (disk && work_queue_of(task) == THROTTLE_QUEUE && (__u64)bio_cgroup(bio) == server_cgroup)
        disk->released_ns = bpf_ktime_get_ns();
    return disk;
}

SEC("tp_btf/block_bio_queue")
int promtact_bio(__u64* context) {
    note_bio((void*)context[0], bpf_get_current_task_btf());
    return 0;
}

/* The bio becomes the first of a request. */
static __always_inline int head_request(struct bio* bio) {
    struct task_struct* task = bpf_get_current_task_btf();
    if (!note_bio(bio, task)) return 0;
    const struct owner owner = owner_of(bio, task);
    __u64 address = 0; /* as a number, since the verifier lets no pointer be multiplied */
    bpf_probe_read_kernel(&address, sizeof address, &bio);
    struct bio_slot* slot = slot_of(address);
    if (slot) *slot = (struct bio_slot){address, owner};
    if (owner.wait != PROMTACT_WAIT_NEIGHBOUR) note_helper(task);
    return 0;
}

SEC("tp_btf/block_getrq")
int promtact_getrq(__u64* context) {
    return head_request((void*)context[0]);
}

SEC("tp_btf/block_bio_frontmerge")
int promtact_merge(__u64* context) {
    return head_request((void*)context[0]);
}

char LICENSE[] SEC("license") = "GPL";
