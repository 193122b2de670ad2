# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The hosts of watch_campaign.py.

A source gives the kind of problem, often for another server. The strengths are ours: change them
only by the client's waits, never by the watch's answer. Each disk but a slow "device" keeps up with
its server until the action begins. No stressor may call sync() or drop caches, as `--iomix` does.
"""
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

from clients import Load
from machine import Disk

STRESS_NG = "stress-ng"
disk = partial(Disk, size_mib=448)


@dataclass(frozen=True)
class Incident:
    name: str  # begins with the server
    model: str
    cause: str = ""  # of the right diagnosis; a healthy host has none
    source: str = ""  # a path on github.com, or STRESS_NG
    action: tuple[Any, ...] = ()  # a method of disturbances.Rig, and its arguments
    disk: Disk = disk()  # its limits begin with the action
    loads: tuple[Load, ...] = (Load(),)  # a client for each
    flags: str = ""  # of the server
    early: bool = False  # begins before the watch, and outlasts it
    seconds: float = 3
    culprit: str = STRESS_NG  # the neighbour that the summary must name
    log: Literal["file", "pipe", "socket", "terminal"] = "file"
    file: Literal["", "backup", "layer.tar"] = ""  # for the neighbour
    program_on_disk: bool = False

    @property
    def server(self) -> str:
        return self.name.partition("_")[0]


XFS, BTRFS = disk("xfs"), disk("btrfs")
READS, SCANS, GROWTH = (Load("read"),), (Load("scan", 0.05),), (Load("grow", 0.02),)
CONNECTS, SAVES = (Load(reconnects=True),), (Load(), Load("save", 1))
EVERYSEC = "--appendonly yes"
ALWAYS = "--appendonly yes --appendfsync always"
VOLATILE = "--save"
ETCD = "etcd-io/etcd/issues/"
REDIS = "redis/redis/issues/"
IO_CAPS = "shunkakinoki/dotfiles/pull/2744"
FROZEN = "Azure/azure-linux-extensions/issues/951"

DISTURBED = [
    Incident("etcd_slow_flush", "flushes take 1.2 s", "device", ETCD + "7970",
             disk=disk(flush_us=1_200_000)),
    Incident("etcd_hung_disk", "the disk stops", "device", "etcd-io/etcd/pull/12751",
             ("stop", "disk"), XFS, early=True),
    Incident("promtactd_disk_stall", "the disk stops for 1.5 s", "device",
             "etcd-io/etcd/pull/12751", ("stop", "disk"), seconds=1.5),
    Incident("promtactd_hung_disk", "the disk stops", "device", "etcd-io/etcd/pull/12751",
             ("stop", "disk"), early=True),
    Incident("postgres_cold_reads", "a scan from a cold cache, with the burst credit spent",
             "device", ETCD + "9544", ("cold_cache",), disk(mb_per_s=10), SCANS),
    Incident("redis_slow_disk", "`everysec` on a disk of 1 IOPS", "device", REDIS + "368",
             disk=disk(iops=1), flags=EVERYSEC, seconds=5),

    Incident("etcd_bulk_writer", "`dd` writes to its disk", "neighbour", ETCD + "2929",
             ("neighbour", "while :; do dd if=/dev/zero of=other bs=1M count=128 conv=fsync; done"),
             disk(mb_per_s=50), culprit="dd"),
    Incident("etcd_unpacking", "`tar` unpacks 600 files, and `sync` flushes them", "neighbour",
             "moby/moby/issues/39737", ("neighbour", "tar xf layer.tar; sync -f ."),
             disk(mb_per_s=12), culprit="tar", file="layer.tar", seconds=4),
    Incident("redis_backup", "`dd` reads from its disk", "neighbour", "lxc/lxc/issues/4122",
             ("neighbour", "while :; do dd if=backup of=/dev/null bs=48M iflag=direct; done"),
             disk(mb_per_s=40), flags=ALWAYS, culprit="dd", file="backup", early=True),
    Incident("postgres_hdd", "`stress-ng --hdd` with direct writes", "neighbour", STRESS_NG,
             ("stress", "--hdd 8 --hdd-bytes 128M --hdd-write-size 4M --hdd-opts direct"),
             disk("xfs", mb_per_s=25)),
    Incident("promtactd_readahead", "`stress-ng --readahead`", "neighbour", STRESS_NG,
             ("stress", "--readahead 2 --readahead-bytes 128M"), disk(mb_per_s=30)),

    Incident("etcd_iops_limit", "a cgroup limit on write IOPS", "throttle", IO_CAPS,
             ("limit_io", "write", "iops", 1)),
    Incident("postgres_read_limit", "a cgroup limit on bytes read", "throttle", IO_CAPS,
             ("limit_io", "read", "bps", 4 << 20), loads=SCANS, early=True),
    Incident("promtactd_write_limit", "a cgroup limit on bytes written", "throttle", IO_CAPS,
             ("limit_io", "write", "bps", 2048), XFS),

    Incident("postgres_frozen", "`fsfreeze`", "filesystem", FROZEN, ("stop", "filesystem"), XFS,
             early=True),
    Incident("redis_snapshot", "`fsfreeze` for 1.5 s, with `everysec`", "filesystem",
             "velero-io/velero/issues/2113", ("stop", "filesystem"), BTRFS, flags=EVERYSEC,
             seconds=1.5),
    Incident("promtactd_frozen", "`fsfreeze`", "filesystem", FROZEN, ("stop", "filesystem")),
    Incident("etcd_discards", "a backup is deleted, and discards are slow", "filesystem",
             "namjaejeon/linux-exfat-oot/issues/36", ("neighbour", "rm -f backup; sync -f ."),
             disk(discard_us_per_mib=40_000), file="backup"),

    Incident("postgres_quota", "large queries under a quota of 1 % of a CPU", "cpu",
             "kubernetes/kubernetes/issues/67577", ("quota", 1000, 100_000), loads=GROWTH),
    Incident("redis_quota", "`KEYS` under a quota with a period of 1 s", "cpu",
             "aurae-runtime/aurae/issues/407", ("quota", 1000, 1_000_000), loads=SCANS,
             flags=VOLATILE, early=True),
    Incident("promtactd_sidecar", "`stress-ng --cpu` uses up its quota", "cpu", STRESS_NG,
             ("quota", 1000, 500_000, "--cpu 2")),
    Incident("etcd_crowded", "lowest weight, beside `stress-ng --matrix`", "cpu", STRESS_NG,
             ("crowd", "--matrix 2")),
    Incident("postgres_crowded", "lowest weight, beside `stress-ng --switch`", "cpu", STRESS_NG,
             ("crowd", "--switch 2"), loads=SCANS, early=True),

    Incident("postgres_commit", "its cgroup is frozen for 1.5 s", "pause", "moby/moby/pull/6787",
             ("stop", "host"), seconds=1.5),
    Incident("etcd_paused", "its cgroup is frozen", "pause", "patroni/patroni/issues/3407",
             ("stop", "host"), loads=READS, early=True),
    Incident("promtactd_stopped", "SIGSTOP", "pause", "ClickHouse/ClickHouse/pull/56009",
             ("suspend",), early=True),
    Incident("redis_debugger", "a tracer holds its main thread", "pause",
             "ClickHouse/ClickHouse/pull/56009", ("trace",), flags=VOLATILE),

    Incident("postgres_thrashing", "its table no longer fits its memory limit", "memory",
             "canonical/lxd/issues/10401", ("limit_memory", 12), disk(mb_per_s=16), SCANS,
             early=True),
    Incident("etcd_thrashing", "its code no longer fits its memory limit", "memory",
             "aws/amazon-ecs-agent/issues/794", ("limit_memory", 4), disk(mb_per_s=20),
             program_on_disk=True),
    Incident("postgres_vm", "`stress-ng --vm` shares its memory limit", "memory", STRESS_NG,
             ("limit_memory", 84, "--vm 1 --vm-bytes 64M --vm-populate --vm-hang 0"),
             disk(mb_per_s=12), SCANS, seconds=4),
    Incident("redis_held", "it reaches a memory limit that kills nothing", "memory",
             "moby/moby/issues/49801", ("hold_memory", 2), loads=GROWTH, flags=VOLATILE),
    Incident("redis_oom", "the OOM killer ends it", "memory", REDIS + "2174",
             ("limit_memory", 2), loads=GROWTH, flags=VOLATILE),
    Incident("postgres_oom", "the OOM killer ends its backends", "memory",
             "CrunchyData/crunchy-containers/issues/1140", ("cap_memory", 40),
             loads=(Load("grow", 0.3),)),

    Incident("redis_full", "no space for the AOF, so it refuses writes", "volume", REDIS + "12012",
             ("fill",), flags=EVERYSEC, early=True),
    Incident("redis_failed_save", "no space for BGSAVE, so it refuses writes", "volume",
             "dokku/dokku-redis/issues/77", ("fill",), XFS, SAVES),
    Incident("postgres_full", "no space to extend a table", "volume", ETCD + "8330", ("fill",)),
    Incident("postgres_io_errors", "the disk fails every request", "volume",
             "nextcloud/all-in-one/issues/3083", ("fail_disk",), seconds=2),
    Incident("promtactd_io_errors", "the disk fails every request", "volume",
             "neondatabase/neon/issues/8140", ("fail_disk",), XFS, seconds=2),

    Incident("etcd_log_pipe", "nobody reads its log's pipe", "output", ETCD + "22326",
             ("block_log",), flags="--logger=zap --log-level=debug", log="pipe"),
    Incident("postgres_log_socket", "nobody reads its log's socket", "output",
             "automagik-dev/autopg/issues/149", ("block_log",), flags="--log_statement=all",
             log="socket", early=True),
    Incident("redis_terminal", "its terminal is stopped, as by Ctrl-S", "output",
             "cockroachdb/cockroach/issues/81740", ("block_log",), loads=CONNECTS,
             flags="--loglevel verbose", log="terminal"),

    Incident("etcd_descriptors", "idle connections use up its open files", "unexplained",
             ETCD + "2477", ("use_descriptors", 64), loads=CONNECTS),
]

HEALTHY = [
    Incident("etcd_idle", "no client", loads=()),
    Incident("postgres_idle", "an idle session", loads=(Load(rest=60),)),
    Incident("promtactd_idle", "an idle connection", loads=(Load(rest=60),)),
    Incident("etcd_reads", "only reads, logged to a pipe", loads=READS, log="pipe",
             flags="--logger=zap --log-level=debug"),
    Incident("postgres_scans", "only scans, from a cold cache", action=("cold_cache",),
             loads=SCANS),
    Incident("redis_volatile", "no persistence; a connection for each request", loads=CONNECTS,
             flags=VOLATILE),
    Incident("redis_bgsave", "`everysec`, and BGSAVE each second", loads=SAVES, flags=EVERYSEC),
    Incident("postgres_checkpoints", "CHECKPOINT each second", disk=XFS, loads=SAVES),
    Incident("postgres_connections", "60 writing connections", loads=(Load(rest=0.2),) * 60),
    Incident("promtactd_busy", "4 clients write without rest", loads=(Load(rest=0),) * 4),
    Incident("etcd_light_cpu", "beside `stress-ng --cpu` at 20 % of a CPU",
             action=("stress", "--cpu 1 --cpu-load 20 --cpu-load-slice 2 --cpu-method int64")),
    Incident("redis_light_io", "`always`, beside a program that syncs a small log", flags=ALWAYS,
             action=("neighbour", "while sleep 0.1; do date >>other; sync other; done")),
]
