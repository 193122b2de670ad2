# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The hosts that compare.py tries. A report gives the kind of problem; most numbers are ours."""
from machine import Disk, Host, Outage

HEALTHY = [
    Host("local_disk", "this machine's own disk", disk=None),
    Host("fast_ssd", "0.3 ms flushes"),
    Host("xfs", "XFS, 0.3 ms flushes", disk=Disk(filesystem="xfs")),
    Host("cloud_ssd", "1 ms flushes, 600 MB/s; with `--peer`",
         disk=Disk(flush_us=1000, mb_per_s=600), peer=True),
    Host("container", "no root, 2 CPUs, 2 GiB", root=False, cpu_percent=200, memory_mib=2048),
    Host("separate_log", "2 disks of 125 MB/s, one for the log; with `--snapshot-directory`",
         disk=Disk(mb_per_s=125), log_disk=Disk(mb_per_s=125)),
]

REPORTED = [
    Host("snapshot_stall", "125 MB/s", "etcd-io/etcd/issues/6753", disk=Disk(mb_per_s=125)),
    Host("cloud_hdd", "2 ms flushes, 40 MB/s", "etcd-io/etcd/issues/3777",
         disk=Disk(flush_us=2000, mb_per_s=40)),
    Host("slow_syncs", "40 ms flushes", "rancher-archives/rke/issues/2295",
         disk=Disk(flush_us=40_000)),
    Host("iops_limit", "500 IOPS, 100 MB/s", "etcd-io/etcd/issues/9478",
         disk=Disk(iops=500, mb_per_s=100)),
    Host("burst_credit", "30 MB/s after 1 GB", "etcd-io/etcd/issues/9544",
         disk=Disk(credit_mb=1000, mb_per_s=30)),
    Host("firmware_stalls", "the disk stops for 2.5 s every 20 s", "etcd-io/etcd/pull/12751",
         outage=Outage("disk", 2.5, 20)),
    Host("shared_disk", "200 MB/s, beside a bulk writer", "rwlove/home-ops/pull/13530",
         disk=Disk(mb_per_s=200), neighbour=True),
    Host("slow_discard", "`discard` takes 10 ms per MiB", "namjaejeon/linux-exfat-oot/issues/36",
         disk=Disk(discard_us_per_mib=10_000)),
    Host("vm_pauses", "frozen for 2.5 s every 20 s", "patroni/patroni/issues/3407",
         outage=Outage("host", 2.5, 20)),
    Host("no_cpu_credit", "10 % of a CPU", "zalando-stups/stups-etcd-cluster/pull/39",
         cpu_percent=10),
    Host("tiny_memory", "40 MiB of memory", "kubernetes-retired/service-catalog/issues/2770",
         memory_mib=40),
    Host("small_memory", "512 MiB of memory", "scality/metalk8s/issues/50", memory_mib=512),
    Host("full_volume", "45 MiB free", "etcd-io/etcd/issues/8330", free_mib=45),
    Host("few_descriptors", "128 open files", "etcd-io/etcd/issues/2477", limits=("--nofile=128",)),
    Host("flapping_link", "the link is down for 2.5 s every 10 s; with `--peer`",
         "etcd-io/etcd/issues/13665", outage=Outage("link", 2.5, 10), peer=True),
]
