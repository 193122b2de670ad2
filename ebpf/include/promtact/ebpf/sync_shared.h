/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only */
/* Copyright the Promtact authors */
/* What programs/sync.bpf.c shares with user space. */
#pragma once

#include <promtact/base/choice.h>

/* What a call waited for. The first PROMTACT_DISK_WAITS are also what a disk can be busy with. */
enum promtact_wait {
    PROMTACT_WAIT_DEVICE,
    PROMTACT_WAIT_NEIGHBOUR,
    PROMTACT_WAIT_OWN_IO,
    PROMTACT_WAIT_DISCARD,
    PROMTACT_WAIT_FILESYSTEM,
    PROMTACT_WAIT_FROZEN,
    PROMTACT_WAIT_IO_LIMIT,
    PROMTACT_WAIT_CPU,
    PROMTACT_WAIT_CPU_QUOTA,
    PROMTACT_WAIT_STOPPED,
    PROMTACT_WAIT_MEMORY,
    PROMTACT_WAIT_READS,
    PROMTACT_WAIT_OUTPUT,
    PROMTACT_WAIT_ABSENT, /* found by user space */
    PROMTACT_WAIT_UNEXPLAINED
};
#define PROMTACT_DISK_WAITS 5
#define PROMTACT_WAITS 15

/* What was timed. Those up to PROMTACT_CALL_RING are syncs; the others count only when slow. */
enum promtact_call {
    PROMTACT_CALL_NONE,
    PROMTACT_CALL_FSYNC,
    PROMTACT_CALL_FDATASYNC,
    PROMTACT_CALL_SYNC_WRITE,
    PROMTACT_CALL_MSYNC,
    PROMTACT_CALL_SYNCFS,
    PROMTACT_CALL_RING,
    PROMTACT_CALL_WRITE,
    PROMTACT_CALL_FILE_RANGE, /* fallocate, ftruncate, sync_file_range */
    PROMTACT_CALL_PAUSE,      /* outside any of these calls */
    /* What a thread was doing when it had to wait: */
    PROMTACT_CALL_READ,
    PROMTACT_CALL_ASYNC_WRITE,
    PROMTACT_CALL_METADATA,
    PROMTACT_CALL_OUTPUT,
    PROMTACT_CALL_PAGE_FAULT,
    PROMTACT_CALL_OTHER,
    /* Only in the table of system calls: */
    PROMTACT_CALL_OPEN,
    PROMTACT_CALL_SOCKET,
    PROMTACT_CALL_PWRITEV2,
    PROMTACT_CALL_AIO_SUBMIT,
    PROMTACT_CALL_AIO_EVENTS,
    PROMTACT_CALL_OPEN_PATH, /* open(2), which musl uses; its flags come before those of openat */
    PROMTACT_CALL_PIPE
};
#define PROMTACT_CALLS 16
#define PROMTACT_SYSCALLS 512
#define PROMTACT_THREAD_IDS (1 << 22) /* the kernel's PID_MAX_LIMIT */

/* One call. The record of a fast one ends before began_ns. */
struct promtact_timed_call {
    promtact_u64 took_ns;
    promtact_u32 call;
    promtact_u32 thread;
    promtact_u64 began_ns; /* CLOCK_MONOTONIC */
    promtact_u64 wait_ns[PROMTACT_WAITS];
    promtact_u64 neighbour_bytes;
    promtact_u32 neighbour; /* the process that used the disk most; 0 for none */
    promtact_u32 disk;      /* major << 20 | minor; 0 if unknown */
    char file[48];
};

/* A process that uses a disk. */
struct promtact_disk_user {
    char command[16];
    char cgroup[96]; /* the last part of its path */
};

/* A disk's totals since it was first seen. */
struct promtact_disk_clocks {
    promtact_u64 busy_ns[PROMTACT_DISK_WAITS];
    promtact_u64 neighbour_bytes;
    promtact_u64 silent_since_ns; /* the first request after the last completion; 0 for none */
    promtact_u64 silent_for;      /* what that silence counts as */
};

enum promtact_thread {
    PROMTACT_THREAD_RUNNING,
    PROMTACT_THREAD_IDLE, /* in a sleep that it chose */
    PROMTACT_THREAD_RUNNABLE,
    PROMTACT_THREAD_ASLEEP, /* for as long as its disk explains */
    PROMTACT_THREAD_HELD    /* asleep for another reason */
};

/* A thread, or an asynchronous request. */
struct promtact_open_call {
    promtact_u64 since_ns; /* the time before this is in timed.wait_ns */
    promtact_u32 state;
    promtact_u32 wait; /* what the present state counts as, unless the disk explains it */
    promtact_u32 process;
    promtact_u32 reclaiming;
    struct promtact_timed_call timed;   /* `call` is PROMTACT_CALL_NONE if there is none */
    struct promtact_disk_clocks clocks; /* when the thread fell asleep */
    promtact_u64 cpu_before_ns;
    promtact_u64 helpers_before_ns;
    promtact_u64 superblock;
};

struct promtact_request_key {
    promtact_u64 address;
    promtact_u64 data;
};

/* A process that ended with a status other than 0. */
struct promtact_exit {
    promtact_u32 process;
    promtact_u32 status;
    promtact_u32 out_of_memory;
    promtact_u32 killed_by_server;
    char command[16];
};
