/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/*
 * Follows the states of the watched threads. Inside a timed call, they divide its duration.
 * Outside, the waits that a thread did not choose add up while it hardly runs between them.
 */
#pragma once

#include "sync_calls.bpf.h"

/* Nearly every wake-up takes less, and starting a record for each would double their cost. */
#define WAKE_UP_NS_MAX (MS / 10)

promtact_u64 paused_until_ns;
promtact_u64 paused_for_ns;

static __always_inline int is_over_quota(struct task_struct* task) {
    /* Newer kernels throttle each task as it returns to user space, older ones its run queue. */
    if (bpf_core_field_exists(task->throttled)) return task->throttled;
    if (!bpf_core_field_exists(((struct cfs_rq*)0)->throttle_count)) return 0;
    return BPF_CORE_READ(task, se.cfs_rq, throttle_count) > 0;
}

static __always_inline int is_stopped(struct task_struct* task, __u32 state) {
    return state & (TASK_STOPPED | TASK_TRACED | TASK_FROZEN) ||
           (state && BPF_CORE_READ_BITFIELD(task, frozen));
}

static __always_inline int lacks_memory(struct task_struct* task) {
    return (bpf_core_field_exists(task->in_memstall) &&
            BPF_CORE_READ_BITFIELD(task, in_memstall)) ||
           (bpf_core_field_exists(task->memcg_in_oom) && BPF_CORE_READ(task, memcg_in_oom));
}

/*
 * True if the reader is another program of this host, as that of a log is. A slow peer on the
 * network is none, and nor is a child of the server or the next stage of a pipeline that it runs.
 */
static __always_inline int is_output(struct task_struct* task, struct file* file, __u32 fd) {
    struct inode* inode = BPF_CORE_READ(file, f_inode);
    if ((BPF_CORE_READ(inode, i_mode) & MODE_TYPE) == MODE_SOCKET) {
        struct socket* socket = BPF_CORE_READ(file, private_data);
        struct sock* sock = BPF_CORE_READ(socket, sk);
        if (fd <= 2) return 1;
        if (BPF_CORE_READ(sock, __sk_common.skc_family) != FAMILY_UNIX) return 0;
        /* Some runtimes connect a child by a socket pair, whose peer is its maker. */
        const char* peer = (void*)BPF_CORE_READ(sock, sk_peer_pid);
        __u32 maker = 0;
        bpf_probe_read_kernel(&maker, 4, peer + bpf_core_field_offset(((struct pid*)0)->numbers));
        return !is_member(maker);
    }
    if (BPF_CORE_READ(inode, i_sb, s_magic) != MAGIC_PIPE) return 1;
    const __u64 number = BPF_CORE_READ(inode, i_ino);
    if (fd > 2 && bpf_map_lookup_elem(&promtact_pipes, &number)) return 0;
    struct task_struct* parent = task->real_parent;
    if (!is_watched(parent)) return 1;
    struct file* inherited = file_of(parent, fd);
    return BPF_CORE_READ(inherited, f_inode) == inode;
}

/*
 * What a thread sleeps in, outside a timed call; PROMTACT_CALL_NONE if it chose to. No program
 * chooses an uninterruptible sleep. FUSE and a full pipe make it sleep interruptibly.
 */
static __always_inline __u32
kind_of_sleep(struct task_struct* task, __u32 state, struct file** file) {
    const int forced = state & TASK_UNINTERRUPTIBLE && !(state & TASK_NOLOAD);
    const __u32 other = forced ? PROMTACT_CALL_OTHER : PROMTACT_CALL_NONE;
    if (task->flags & (PF_KTHREAD | PF_IO_WORKER | PF_USER_WORKER)) return other;
    void* registers = (void*)bpf_task_pt_regs(task);
    const int number = REGISTER(registers, orig_ax, syscallno);
    if (number < 0) return PROMTACT_CALL_PAGE_FAULT;
    const __u32 kind = kind_by_number(number);
    /* A program that opens a FIFO for reading waits by choice. */
    if (kind == PROMTACT_CALL_OPEN && (forced || REGISTER(registers, dx, regs[2]) & OPEN_WRITES))
        return PROMTACT_CALL_METADATA;
    if (kind == PROMTACT_CALL_OPEN_PATH &&
        (forced || REGISTER(registers, si, regs[1]) & OPEN_WRITES))
        return PROMTACT_CALL_METADATA;
    if (kind == PROMTACT_CALL_METADATA) return kind;
    const int writes = kind == PROMTACT_CALL_WRITE || kind == PROMTACT_CALL_PWRITEV2 ||
                       kind == PROMTACT_CALL_OUTPUT;
    if (!writes && kind != PROMTACT_CALL_READ) return other;
    const __u32 fd = REGISTER(registers, di, orig_x0);
    struct file* used = *file = file_of(task, fd);
    struct inode* inode = BPF_CORE_READ(used, f_inode);
    if (!is_storage(inode))
        return writes && is_output(task, used, fd) ? PROMTACT_CALL_OUTPUT : other;
    if (writes) return PROMTACT_CALL_OTHER;
    return forced || BPF_CORE_READ(inode, i_sb, s_magic) == MAGIC_FUSE ? kind : other;
}

static __always_inline void hold(struct promtact_open_call* call, __u32 wait) {
    call->wait = wait;
    call->state = PROMTACT_THREAD_HELD;
}

static __always_inline void fall_asleep(struct promtact_open_call* call, struct task_struct* task) {
    const __u32 kind = call->timed.call;
    const int for_io = BPF_CORE_READ_BITFIELD(task, in_iowait);
    const int in_file_system = kind != PROMTACT_CALL_RING && kind <= PROMTACT_CALL_METADATA;
    if (call->reclaiming || lacks_memory(task)) {
        hold(call, PROMTACT_WAIT_MEMORY);
    } else if (kind == PROMTACT_CALL_OUTPUT) {
        hold(call, PROMTACT_WAIT_OUTPUT);
    } else if (kind == PROMTACT_CALL_METADATA && is_frozen(task->fs->pwd.dentry->d_sb)) {
        hold(call, PROMTACT_WAIT_FROZEN);
    } else {
        /* Nothing connects a lock elsewhere in the kernel with a disk. */
        const int on_file = for_io || call->timed.file[0] || task->flags & PF_IO_WORKER;
        if (kind == PROMTACT_CALL_OTHER && !on_file) call->timed.disk = 0;
        const int locked = in_file_system && !for_io;
        sleep_on_disk(call, locked ? PROMTACT_WAIT_FILESYSTEM : PROMTACT_WAIT_UNEXPLAINED);
    }
}

static __always_inline void await_cpu(struct promtact_open_call* call, struct task_struct* task) {
    call->wait = is_over_quota(task) ? PROMTACT_WAIT_CPU_QUOTA : PROMTACT_WAIT_CPU;
    call->state = PROMTACT_THREAD_RUNNABLE;
}

/* Ends a wait, and reports the waits outside a timed call once they are long enough. */
static __always_inline void resume(struct promtact_open_call* call, __u64 now) {
    if (call->timed.call == PROMTACT_CALL_NONE) begin(call, PROMTACT_CALL_OTHER, call->since_ns);
    end_wait(call, now);
    if (!is_timed(call->timed.call) && call->timed.took_ns >= slow_wait_ns) finish(call);
}

static __always_inline void end_reclaim(struct promtact_open_call* call) {
    call->wait = PROMTACT_WAIT_MEMORY;
    resume(call, reclaimed_ns = bpf_ktime_get_ns());
}

static __always_inline void
leave_cpu(struct promtact_open_call* call, struct task_struct* task, __u32 state) {
    if (call->reclaiming) end_reclaim(call);
    if (!state || is_stopped(task, state)) {
        interrupt(call, bpf_ktime_get_ns());
        await_cpu(call, task);
        if (state) call->wait = PROMTACT_WAIT_STOPPED;
        return;
    }
    struct file* file = 0;
    __u32 kind = call->timed.call;
    /* The return of a call is missed if it happens while the thread is adopted. */
    const __u64 number = REGISTER((void*)bpf_task_pt_regs(task), orig_ax, syscallno);
    if (is_timed(kind) && !may_be_timed(kind_by_number(number)))
        kind = call->timed.call = PROMTACT_CALL_NONE;
    if (!is_timed(kind)) kind = kind_of_sleep(task, state, &file);
    if (kind == PROMTACT_CALL_NONE) {
        call->timed.call = PROMTACT_CALL_NONE;
        call->state = PROMTACT_THREAD_IDLE;
        return;
    }
    interrupt(call, bpf_ktime_get_ns());
    if (!is_timed(kind)) {
        /* A worker of io_uring is there to wait, for one request after another. */
        if (call->timed.call == PROMTACT_CALL_NONE || task->flags & PF_IO_WORKER)
            begin(call, kind, call->since_ns);
        call->timed.call = kind;
        locate(call, file);
    }
    fall_asleep(call, task);
}

SEC("tp_btf/sched_wakeup")
int promtact_woken(__u64* context) {
    struct task_struct* task = (void*)context[0];
    struct promtact_open_call* call = thread_of(task);
    if (!call || call->state == PROMTACT_THREAD_RUNNING || call->state == PROMTACT_THREAD_RUNNABLE)
        return 0;
    const __u64 now = bpf_ktime_get_ns();
    if (call->state != PROMTACT_THREAD_IDLE) end_wait(call, now);
    call->since_ns = now;
    await_cpu(call, task);
    return 0;
}

/* All threads are paused together; the first to run again reports it. */
static __always_inline void report_pause(struct promtact_open_call* call, __u64 now) {
    const __u64 ns = less(now, call->since_ns);
    if (call->timed.call != PROMTACT_CALL_NONE) finish(call);
    if (paused_until_ns > call->since_ns && ns < paused_for_ns + paused_for_ns / 2) return;
    paused_for_ns = ns;
    paused_until_ns = now;
    begin(call, PROMTACT_CALL_PAUSE, call->since_ns);
    end_wait(call, now);
    finish(call);
}

static __always_inline void get_cpu(struct promtact_open_call* call) {
    const __u64 now = bpf_ktime_get_ns();
    const __u64 waited = call->state >= PROMTACT_THREAD_RUNNABLE ? less(now, call->since_ns) : 0;
    const int paused = call->wait == PROMTACT_WAIT_STOPPED || call->wait == PROMTACT_WAIT_CPU_QUOTA;
    if (paused && waited >= slow_ns && !is_timed(call->timed.call)) {
        report_pause(call, now);
    } else if (waited > (call->timed.call == PROMTACT_CALL_NONE ? WAKE_UP_NS_MAX : 0)) {
        resume(call, now);
    }
    call->state = PROMTACT_THREAD_RUNNING;
    call->wait = PROMTACT_WAIT_UNEXPLAINED;
    call->since_ns = now;
}

SEC("tp_btf/sched_switch")
int promtact_switch(__u64* context) {
    struct task_struct* previous = (void*)context[1];
    const __u32 state = context[3];
    struct promtact_open_call* call = thread_of(previous);
    if (call) leave_cpu(call, previous, (__u8)context[0] ? 0 : state);
    call = thread_of((void*)context[2]);
    if (call) get_cpu(call);
    return 0;
}

/* A thread that frees or compacts memory is running, but not doing its own work. */
static __always_inline int set_reclaiming(__u32 reclaiming) {
    struct promtact_open_call* call = thread_of(bpf_get_current_task_btf());
    if (!call) return 0;
    if (call->reclaiming) end_reclaim(call);
    if (reclaiming) interrupt(call, bpf_ktime_get_ns());
    call->reclaiming = reclaiming;
    return 0;
}

#define RECLAIM(name, tracepoint)                                                                  \
    SEC("?tp_btf/" tracepoint "_begin") int promtact_##name##_in(void* context) {                  \
        return (void)context, set_reclaiming(1);                                                   \
    }                                                                                              \
    SEC("?tp_btf/" tracepoint "_end") int promtact_##name##_out(void* context) {                   \
        return (void)context, set_reclaiming(0);                                                   \
    }

RECLAIM(host, "mm_vmscan_direct_reclaim")
RECLAIM(node, "mm_vmscan_node_reclaim")
RECLAIM(group, "mm_vmscan_memcg_reclaim")
RECLAIM(compact, "mm_compaction")
