/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/* Times syncs and writes from entry to return, and counts the errors of calls. */
#pragma once

#include "sync_async.bpf.h"

#define TICK_NS_MAX (10 * MS)

static __always_inline int may_be_timed(__u32 kind) {
    return is_timed(kind) || (kind >= PROMTACT_CALL_PWRITEV2 && kind <= PROMTACT_CALL_AIO_EVENTS);
}

/* By inode number: those that the server made, or was reading when it was adopted. */
TABLE(pipes, LRU_HASH, 4096, __u64, __u32);

static __always_inline void note_own_pipe(struct file* file) {
    struct inode* inode = BPF_CORE_READ(file, f_inode);
    if (BPF_CORE_READ(inode, i_sb, s_magic) != MAGIC_PIPE) return;
    const __u64 number = BPF_CORE_READ(inode, i_ino);
    const __u32 present = 1;
    bpf_map_update_elem(&promtact_pipes, &number, &present, BPF_ANY);
}

static __always_inline void
enter_call(struct promtact_open_call* call, struct task_struct* task, void* registers, __u32 kind) {
    struct file* file = 0;
    if (kind == PROMTACT_CALL_MSYNC) {
        if (!(REGISTER(registers, dx, regs[2]) & MSYNC_SYNC)) return;
    } else if (kind != PROMTACT_CALL_RING) {
        file = file_of(task, REGISTER(registers, di, orig_x0));
        if (!file) return;
    }
    const __u64 flags = kind == PROMTACT_CALL_PWRITEV2 ? REGISTER(registers, r9, regs[5]) : 0;
    if (kind == PROMTACT_CALL_WRITE || kind == PROMTACT_CALL_PWRITEV2)
        kind = kind_of_write(file, flags);
    if (!is_timed(kind)) return;
    interrupt(call, bpf_ktime_get_ns());
    /* A write between slow reads or page faults must not keep them from adding up. */
    const int waiting = !own_syncs && call->timed.call >= PROMTACT_CALL_READ &&
                        call->timed.call != PROMTACT_CALL_OTHER;
    if (kind == PROMTACT_CALL_WRITE && waiting) return;
    begin(call, kind, call->since_ns);
    call->cpu_before_ns = task->se.sum_exec_runtime;
    locate(call, file);
    if (kind <= PROMTACT_CALL_RING) server_cgroup = (__u64)io_cgroup(task);
}

SEC("tp_btf/sys_enter")
int promtact_enter(__u64* context) {
    const __u32 kind = kind_by_number(context[1]);
    if (!may_be_timed(kind) || kind == PROMTACT_CALL_AIO_EVENTS) return 0;
    struct task_struct* task = bpf_get_current_task_btf();
    struct promtact_open_call* call = thread_of(task);
    if (!call) return 0;
    if (kind == PROMTACT_CALL_AIO_SUBMIT) {
        note_aio_requests((void*)context[0], 0, 0);
    } else {
        enter_call(call, task, (void*)context[0], kind);
    }
    return 0;
}

static __always_inline void leave_call(struct promtact_open_call* call, struct task_struct* task) {
    const __u64 ran = less(bpf_ktime_get_ns() - call->timed.began_ns, call->timed.took_ns);
    /* The scheduler does not count what a hypervisor took. Its count lags by up to a tick. */
    const __u64 counted = task->se.sum_exec_runtime - call->cpu_before_ns;
    const __u64 worked = ran > counted + TICK_NS_MAX ? counted : ran;
    call->timed.wait_ns[PROMTACT_WAIT_FILESYSTEM] += worked;
    call->timed.wait_ns[PROMTACT_WAIT_UNEXPLAINED] += ran - worked;
    call->timed.took_ns += ran;
    finish(call);
}

/* Of a call that is not timed. A program may try a read-only place, so EROFS is none of them. */
static __always_inline int is_host_error(long error) {
    return error == EIO || error == ENOSPC || error == EDQUOT || error == EUCLEAN ||
           error == EMFILE || error == ENFILE;
}

/* Reading a terminal that has hung up gives EIO too, and so do some files of /proc. */
static __always_inline int uses_storage(struct task_struct* task, void* registers) {
    struct file* file = file_of(task, REGISTER(registers, di, orig_x0));
    struct inode* inode = BPF_CORE_READ(file, f_inode);
    const __u64 magic = BPF_CORE_READ(inode, i_sb, s_magic);
    return is_storage(inode) && magic != MAGIC_PROC && magic != MAGIC_SYSFS;
}

SEC("tp_btf/sys_exit")
int promtact_exit(__u64* context) {
    void* registers = (void*)context[0];
    const long result = context[1];
    const __u32 kind = kind_by_number(REGISTER(registers, orig_ax, syscallno));
    if (kind == PROMTACT_CALL_NONE || kind == PROMTACT_CALL_OUTPUT) return 0;
    const int made_pipe = kind == PROMTACT_CALL_PIPE && result == 0;
    if (!may_be_timed(kind) && !made_pipe && !is_host_error(-result)) return 0;
    struct task_struct* task = bpf_get_current_task_btf();
    struct promtact_open_call* call = thread_of(task);
    if (!call) return 0;
    if (kind == PROMTACT_CALL_AIO_SUBMIT) {
        note_aio_requests(registers, result > 0 ? result : 0, 1);
    } else if (kind == PROMTACT_CALL_AIO_EVENTS) {
        note_aio_events(registers, result > 0 ? result : 0);
    } else if (made_pipe) {
        __u32 fd = 0;
        if (!bpf_probe_read_user(&fd, sizeof fd, (void*)REGISTER(registers, di, orig_x0)))
            note_own_pipe(file_of(task, fd));
    } else if (!may_be_timed(kind)) {
        if (kind != PROMTACT_CALL_READ || uses_storage(task, registers)) count_error(-result);
    } else if (is_timed(call->timed.call)) {
        leave_call(call, task);
        if (is_storage_error(-result)) count_error(-result);
    } else if (is_storage_error(-result) && uses_storage(task, registers)) {
        count_error(-result);
    }
    return 0;
}
