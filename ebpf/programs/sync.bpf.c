/* SPDX-License-Identifier: GPL-2.0-only */
/* Copyright the Promtact authors */
/*
 * The programs that find a server's stalls; see docs/hosts/watch.md. The headers follow its threads
 * and its disks. This file connects the two, by finding the owner of each request to a disk.
 */
#include "sync_members.bpf.h"

#define HELPER_AGE_MAX (1000 * MS)

struct helper {
    __u64 run_delay_ns;
    __u64 seen_ns;
};

TABLE(helper, LRU_HASH, 4096, __u32, struct helper);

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
    if (!is_watched((void*)context[0])) return 0;
    struct task_struct* waker = bpf_get_current_task_btf();
    if (!(waker->flags & (PF_KTHREAD | PF_IO_WORKER))) return 0;
    const struct promtact_open_call* call = thread_of((void*)context[0]);
    if (call && (call->state == PROMTACT_THREAD_ASLEEP || asynchronous)) note_helper(waker);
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
        /* The writer may have been adopted since. */
        if (writer) return is_member(writer->process) ? own : *writer;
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
    struct promtact_open_call* call = thread_of(task);
    const int syncs = call && is_timed(call->timed.call) && call->timed.call <= PROMTACT_CALL_RING;
    const int released =
        work_queue_of(task) == THROTTLE_QUEUE && (__u64)bio_cgroup(bio) == server_cgroup;
    if (!call && !released) return disk;
    if (last_disk != number) last_disk = number;
    if (syncs && (call->timed.disk != number || !disk)) {
        call->timed.disk = number;
        if (call->timed.file[0] || own_syncs)
            bpf_map_update_elem(&promtact_mounts, &call->superblock, &number, BPF_ANY);
    }
    if (!disk) {
        add_disk(number);
        disk = find_disk(number);
    }
    if (disk && released) disk->released_ns = bpf_ktime_get_ns();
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
