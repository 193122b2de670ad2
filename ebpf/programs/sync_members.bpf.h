/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/* Which threads are watched: those of adopted processes, and all that they start. */
#pragma once

#include "sync_waits.bpf.h"

#define DESCRIPTORS_READ 64

promtact_u32 adopted; /* the last process, as the initial PID namespace numbers it */

TABLE(killed, LRU_HASH, 1024, __u32, __u32); /* the processes that the server sent SIGKILL */

struct {
    __uint(type, BPF_MAP_TYPE_RINGBUF);
    __uint(max_entries, 128 << 10);
} promtact_exits SEC(".maps");

/* No other program sees the record before watch(). */
static __always_inline struct promtact_open_call* add_thread(struct task_struct* task) {
    const __u32 thread = task->pid;
    /* Before Linux 6.4, only the low 32 bits of this result are valid. */
    const int refused = bpf_map_update_elem(&promtact_threads, &thread, &blank, BPF_NOEXIST);
    if (refused && refused != -EEXIST) __sync_fetch_and_add(&lost, 1);
    struct promtact_open_call* call = bpf_map_lookup_elem(&promtact_threads, &thread);
    if (refused || !call) return 0;
    call->timed.thread = thread;
    call->process = task->tgid;
    call->since_ns = bpf_ktime_get_ns();
    call->wait = PROMTACT_WAIT_UNEXPLAINED;
    return call;
}

static __always_inline void watch(__u32 thread) {
    __sync_fetch_and_or(word_of(thread), 1ULL << thread % 64);
}

static __always_inline void forget(__u32 thread) {
    __sync_fetch_and_and(word_of(thread), ~(1ULL << thread % 64));
    bpf_map_delete_elem(&promtact_threads, &thread);
}

SEC("tp_btf/sched_wakeup_new")
int promtact_born(__u64* context) {
    struct task_struct* task = (void*)context[0];
    if (!is_watched(bpf_get_current_task_btf())) return 0;
    struct promtact_open_call* call = add_thread(task);
    if (!call) return 0;
    bpf_map_delete_elem(&promtact_killed, &call->timed.thread);
    await_cpu(call, task);
    watch(task->pid);
    return 0;
}

/* Until the first sync, the server's file system is that of the last file open for writing. */
static long note_descriptor(__u32 fd, struct task_struct** task) {
    struct file* file = file_of(*task, fd);
    struct inode* inode = BPF_CORE_READ(file, f_inode);
    const int writes = BPF_CORE_READ(file, f_flags) & OPEN_WRITES;
    if (!writes) note_own_pipe(file);
    if (!writes || !is_storage(inode)) return 0;
    struct super_block* superblock = BPF_CORE_READ(inode, i_sb);
    const __u32 disk = disk_of((__u64)superblock);
    if (disk) last_disk = disk;
    if (disk || is_frozen(superblock)) last_superblock = (__u64)superblock;
    return is_frozen(superblock) != 0;
}

static __always_inline void note_files(struct task_struct* task) {
    if (bpf_core_field_exists(task->io_uring) && BPF_CORE_READ(task, io_uring)) asynchronous = 1;
    if (bpf_core_field_exists(((struct mm_struct*)0)->ioctx_table) &&
        BPF_CORE_READ(task, mm, ioctx_table))
        asynchronous = 1;
    server_cgroup = (__u64)io_cgroup(task);
    if (task->pid == task->tgid) bpf_loop(DESCRIPTORS_READ, note_descriptor, &task, 0);
}

/* Changes whenever the thread gets or leaves a CPU. Odd while it has one. */
static __always_inline __u64 switches_of(struct task_struct* task) {
    const int running =
        bpf_core_field_exists(task->on_cpu) && BPF_CORE_READ_BITFIELD_PROBED(task, on_cpu);
    return 2 * (BPF_CORE_READ(task, nvcsw) + BPF_CORE_READ(task, nivcsw)) + running;
}

static __always_inline void read_state(struct promtact_open_call* call, struct task_struct* task) {
    __u32 state = task->__state;
    /* A thread that was frozen in its sleep will be thawed without an event. */
    if (state & TASK_FROZEN && bpf_core_field_exists(task->saved_state) && task->saved_state)
        state = task->saved_state;
    void* registers = (void*)bpf_task_pt_regs(task);
    const __u32 kind = kind_by_number(REGISTER(registers, orig_ax, syscallno));
    /* In other states, the registers may be those of a call that has returned. */
    const int in_call = state && !is_stopped(task, state) && !lacks_memory(task) &&
                        !(task->flags & (PF_KTHREAD | PF_IO_WORKER | PF_USER_WORKER));
    if (in_call && may_be_timed(kind)) enter_call(call, task, registers, kind);
    leave_cpu(call, task, state);
}

/* The reader of a thread's full pipe may have been adopted after the thread itself. */
static __always_inline int review_output(struct task_struct* task) {
    struct promtact_open_call* call = thread_of(task);
    if (!call || call->state != PROMTACT_THREAD_HELD || call->wait != PROMTACT_WAIT_OUTPUT)
        return 0;
    const __u32 fd = REGISTER((void*)bpf_task_pt_regs(task), di, orig_x0);
    if (is_output(task, file_of(task, fd), fd)) return 0;
    call->timed.call = PROMTACT_CALL_NONE;
    call->state = PROMTACT_THREAD_IDLE;
    return 0;
}

/* User space runs this on the threads of one process. A wait in progress counts from now. */
SEC("iter/task")
int promtact_adopt(__u64* context) {
    struct task_struct* task = (void*)context[1];
    if (!task) return 0;
    adopted = task->tgid;
    struct promtact_open_call* call = add_thread(task);
    if (!call) return review_output(task);
    if (!own_syncs) note_files(task);
    const __u64 switches = switches_of(task);
    const int waits = !own_syncs && switches % 2 == 0;
    if (waits) read_state(call, task);
    watch(task->pid);
    if (waits && switches_of(task) != switches) {
        call->timed.call = PROMTACT_CALL_NONE;
        call->state = PROMTACT_THREAD_RUNNING;
    }
    if (BPF_CORE_READ(task, flags) & PF_EXITING) forget(task->pid);
    return 0;
}

SEC("tp_btf/signal_generate")
int promtact_signal(__u64* context) {
    struct task_struct* target = (void*)context[2];
    if ((int)context[0] != SIGNAL_KILL || !is_watched(target)) return 0;
    __u64 origin = 0;
    bpf_probe_read_kernel(&origin, sizeof origin, &context[1]);
    const __u32 process = target->tgid;
    struct task_struct* sender = bpf_get_current_task_btf();
    if (origin != SIGNAL_FROM_KERNEL && is_watched(sender) && (__u32)sender->tgid != process)
        bpf_map_update_elem(&promtact_killed, &process, &process, BPF_ANY);
    return 0;
}

SEC("tp_btf/sched_process_exit")
int promtact_ended(__u64* context) {
    struct task_struct* task = (void*)context[0];
    if (!is_watched(task)) return 0;
    forget(task->pid);
    if (task->signal->live.counter || !task->exit_code || own_syncs) return 0;
    struct promtact_exit end = {.process = task->tgid, .status = task->exit_code};
    end.out_of_memory = BPF_CORE_READ(task, signal, oom_mm) && end.status == SIGNAL_KILL;
    end.killed_by_server = bpf_map_lookup_elem(&promtact_killed, &end.process) != 0;
    BPF_CORE_READ_STR_INTO(&end.command, task, group_leader, comm);
    if (bpf_ringbuf_output(&promtact_exits, &end, sizeof end, BPF_RB_NO_WAKEUP))
        __sync_fetch_and_add(&lost, 1);
    return 0;
}
