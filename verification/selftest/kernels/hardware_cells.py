# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""Cells on the hardware of server.py. Each returns the text of its place in the table."""

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

from server import ADAPTERS
from shell import changed, expect, kernel_has, report, run, shell

# The emulator's speed is no disk's, so no limit on it may decide a verdict.
PROFILE = "--directory /mnt --election-timeout 60s --snapshot-size 64MiB"
STORAGE = "hardware_health direct_wal durable_write_file"
SYNCER = """
import os, time
log = os.open("/mnt/log", os.O_WRONLY | os.O_CREAT)
print(flush=True)
while True:
    os.write(log, b"x" * 2000)
    os.fdatasync(log)
    time.sleep(0.05)
"""


def drives(serial: str) -> list[str]:
    rows = run("lsblk -dnpo NAME,SERIAL", (0,)).stdout.splitlines()
    return [row.split()[0] for row in rows if row.split()[1:] == [serial]]


def drive(serial: str) -> str:
    return drives(serial)[0]


def mounted(device: str, size: str = "") -> AbstractContextManager[None]:
    shell(f"sudo mkfs.ext4 -qF -b 4096 -N 4096 -J size=16 -E nodiscard,lazy_journal_init=1,"
          f"root_owner=1000:1000 {device} {size}")
    return remounted(device)


def remounted(device: str) -> AbstractContextManager[None]:
    return changed(f"sudo mount -o noinit_itable {device} /mnt", "sudo umount /mnt")


def mapped(name: str, table: str) -> AbstractContextManager[None]:
    return changed(f"sudo dmsetup create {name} --table '{table}'",
                   f"sudo dmsetup remove --retry {name}")


def array(flags: str, *serials: str) -> AbstractContextManager[None]:
    members = " ".join(map(drive, serials))
    bitmap = "" if flags.startswith("-l0") else "-b none"
    return changed(f"sudo mdadm -CR /dev/md0 -e 1.2 {bitmap} {flags} {members}",
                   f"sudo udevadm settle && sudo mdadm -S /dev/md0 && sudo wipefs -aq {members}")


def mirror() -> AbstractContextManager[None]:
    return array("-l1 -n2 --assume-clean", "left", "right")


def written(file: str, text: str) -> AbstractContextManager[None]:
    before = Path(file).read_text().split(" (")[0].strip()
    return changed(f"sudo udevadm settle && echo '{text}' | sudo tee {file}",
                   f"echo '{before}' | sudo tee {file}")


def gates(which: str, *exits: int, flags: str = "--duration 100ms", sudo: str = "sudo") -> Any:
    return report(f"{sudo} promtact gates run {which} {PROFILE} {flags} --out out{sudo}", *exits)


def gate(result: Any, name: str) -> Any:
    return next(one for one in result["gates"] if one["id"] == name)


def rows(result: Any) -> dict[str, Any]:
    return {row["check"]: row for row in result["verdict"]["checks"]}


def faults(result: Any) -> dict[str, str]:
    return {name: row["result"] for name, row in rows(result).items()
            if name.startswith("hardware_") and row["result"] not in ("pass", "not run")}


def healthy(device: str, flushes: str, *passing: str, which: str = STORAGE) -> str:
    with mounted(device):
        result = gates(which, 0)
    summary = gate(result, "durable_write_file")["summary"]
    expect(re.search(f"flushes {flushes}", summary), summary)
    expect(not faults(result), f"a false alarm: {faults(result)}")
    for name in passing:
        expect(rows(result)[f"hardware_{name}"]["result"] == "pass", f"{name} was not read")
    return "pass"


def only_fault(name: str, severity: str, device: str, sudo: str = "sudo", also: str = "") -> str:
    """`also` names a row that the same fault may make a warning."""
    result = gates("hardware_health", int(severity == "fail"), sudo=sudo)
    found = {row: grade for row, grade in faults(result).items()
             if (row, grade) != (f"hardware_{also}", "warning")}
    expect(found == {f"hardware_{name}": severity}, f"it found {found}")
    row = rows(result)[f"hardware_{name}"]
    expect(device in row["value"] and row["remedy"], f"no device or advice in {row}")
    expect((result["verdict"]["answer"] == "no") == (severity == "fail"), "the wrong verdict")
    return severity


def nvme_4k() -> str:
    """NVMe with 4 KiB sectors"""
    return healthy(drive("nvme4k"), "reach nvme", "drive", "heat", "filesystem", "memory")


def multipath() -> str:
    """Multipath NVMe"""
    shell("ls -d /sys/block/nvme*c*n1")
    return healthy(drive("1"), "reach nvme", "drive",
                   which=f"{STORAGE} storage_faults durable_write_block")


def large_sectors() -> str:
    """SCSI with 32 KiB physical sectors"""
    return healthy(drive("sector32k"), "reach sd")


def without_cache() -> str:
    """AHCI with a cache, and AHCI, MegaRAID and NVMe without one"""
    healthy(drive("sata"), "reach sd")
    for serial in ("satathrough", "megasas"):
        healthy(drive(serial), "not needed")
    with written(f"/sys/block/{drive('cacheoff')[5:]}/queue/write_cache", "write through"):
        return healthy(drive("cacheoff"), "not needed")


def dm_crypt() -> str:
    """dm-crypt"""
    with mapped("crypt", f"0 4194304 crypt aes-xts-plain64 {bytes(range(32)).hex()} 0 /dev/vdd 0"):
        return healthy("/dev/mapper/crypt", "reach vdd",
                       which=f"{STORAGE} storage_faults durable_write_block")


def dm_multipath() -> str:
    """dm-multipath"""
    shell("sudo modprobe -a dm_multipath dm_service_time")
    with mapped("lun", f"0 4194304 multipath 0 0 1 1 service-time 0 2 0 {' '.join(drives('lun'))}"):
        return healthy("/dev/mapper/lun", "reach dm-")


def arrays() -> str:
    """md RAID 1 and RAID 5, and a mirror without caches whose spare has one"""
    with mirror():
        healthy("/dev/md0", r"reach sd.\+sd.$", "array")
    with array("-l5 -n3 --assume-clean", "left", "right", "third"):
        healthy("/dev/md0", r"reach sd.\+sd.\+sd.$", "array")
    with array("-l1 -n2 -x1 --assume-clean", "satathrough", "megasas", "sata"):
        return healthy("/dev/md0", "not needed", "array")


def lvm_on_luks() -> str:
    """LVM on LUKS on RAID 1"""
    Path("key").write_text("test")
    luks = ("sudo cryptsetup luksFormat -q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/md0 "
            "key && sudo cryptsetup open -d key /dev/md0 luks")
    lvm = "sudo vgcreate group /dev/mapper/luks && sudo lvcreate -y -L 1G -n data group"
    with mirror(), changed(luks, "sudo cryptsetup close luks"), \
            changed(lvm, "sudo vgremove -f group"):
        return healthy("/dev/group/data", r"reach sd.\+sd.$", "array")


def btrfs() -> str:
    """btrfs on two drives, and then without one"""
    one, other = drive("left"), drive("right")
    shell(f"sudo mkfs.btrfs -qfK -d raid1 -m raid1 {one} {other} && sudo udevadm settle")
    with changed(f"sudo mount -o device={other} {one} /mnt", "sudo umount /mnt"):
        result = gates(STORAGE, 0)
        expect(not faults(result) and not list(Path("/mnt").iterdir()), "a fault or a leftover")
    shell(f"sudo wipefs -aq {other} && sudo btrfs device scan -u")
    with changed(f"sudo mount -o degraded {one} /mnt", f"sudo umount /mnt; sudo wipefs -aq {one}"):
        return "pass; " + only_fault("array", "warning", "is degraded")


def offline(device: str) -> AbstractContextManager[None]:
    return written(f"/sys/block/{device[5:]}/device/state", "offline")


def btrfs_dead_disk() -> str:
    """A mounted btrfs mirror whose disk stops answering"""
    one, other = drive("left"), drive("right")
    shell(f"sudo mkfs.btrfs -qfK -d raid1 -m raid1 {one} {other} && sudo udevadm settle")
    with changed(f"sudo mount -o device={other} {one} /mnt",
                 f"sudo umount /mnt; sudo wipefs -aq {one} {other}"), offline(other):
        shell("sudo dd if=/dev/zero of=/mnt/file bs=64k count=4 conv=fsync && sudo sync -f /mnt")
        return only_fault("array", "warning", "has missed writes", also="filesystem")


def broken_arrays() -> str:
    """RAID 0 that has lost a disk, and RAID 5 that has lost two"""
    for level, lost in ((0, ["third"]), (5, ["right", "third"])):
        with array(f"-l{level} -n3 --assume-clean", "left", "right", "third"), mounted("/dev/md0"):
            shell("sync -f /mnt")
            for serial in lost:  # md keeps the last disk that it needs, and says so
                run(f"sudo mdadm /dev/md0 -f {drive(serial)}", (0, 1, 2))
            only_fault("array", "fail", "md0 refuses writes", also="filesystem")
    return "fail"


def old_mirror() -> str:
    """The device mapper's `mirror` target, and then with a dead leg"""
    one, other = drive("left"), drive("right")
    with mapped("legs", f"0 2097152 mirror core 2 1024 nosync 2 {one} 0 {other} 0"):
        healthy("/dev/mapper/legs", "reach sd", "array")
        with remounted("/dev/mapper/legs"), offline(other):
            shell("dd if=/dev/zero of=/mnt/file bs=4k count=4 conv=fsync")
            return "pass; " + only_fault("array", "warning", "legs is degraded")


def write_cache() -> str:
    """dm-writecache on an SSD without a cache, and then with that SSD dead"""
    ssd, disk = drive("megasas"), drive("left")
    shell(f"sudo modprobe dm_writecache && sudo dd if=/dev/zero of={ssd} bs=4k count=1 conv=fsync")
    with mapped("ssd", f"0 524288 linear {ssd} 0"), \
            mapped("cached", f"0 4194304 writecache s {disk} /dev/mapper/ssd 4096 0"):
        healthy("/dev/mapper/cached", "reach sd")
        with remounted("/dev/mapper/cached"), offline(ssd):
            # The target notices only when it commits a block that it did not hold yet.
            shell("sudo dd if=/dev/zero of=/dev/mapper/cached bs=4k seek=400000 count=1 "
                  "oflag=direct", exits=1)
            shell("sleep 3; sudo dmsetup status cached", "writecache [^0]")
            return "pass; " + only_fault("array", "fail", "cached refuses", also="filesystem")


def smartctl() -> str:
    """SATA through smartctl, as root and as a user"""
    with mounted(drive("sata")):
        for sudo, result in (("sudo", "pass"), ("", "not run")):
            row = rows(gates("hardware_health", 0, sudo=sudo))["hardware_drive"]
            expect(row["result"] == result, str(row))
        shell(f"promtact gates run hardware_health {PROFILE} --out out | tail -n 1",
              f"^This host is .*the health of {drive('sata')[5:]} was not read: .*as root")
    return "pass; named as unread"


def lvm_raid() -> str:
    """A mirror of LVM that has lost a disk"""
    one, other = drive("left"), drive("right")
    create = (f"sudo wipefs -aq {one} {other} && sudo modprobe -a dm_raid raid1 && "
              f"sudo vgcreate pair {one} {other} && "
              "sudo lvcreate -y --type raid1 -m1 --nosync --monitor n -L 700M -n data pair")
    remove = (f"sudo vgremove -f pair; sudo wipefs -aq {one} {other}; "
              "sudo sh -c 'kill $(cat /run/dmeventd.pid)'")  # LVM starts it for any array
    with changed(create, remove), mounted("/dev/pair/data"), offline(other):
        shell("dd if=/dev/zero of=/mnt/file bs=4k count=4 conv=fsync")
        return only_fault("array", "warning", "pair-data is degraded")


def external_journal() -> str:
    """XFS and ext4 with their journal on a failing drive"""
    data, log = drive("left"), drive("warning16")
    xfs = f"sudo mkfs.xfs -qfK -l logdev={log},size=64m {data}"
    ext4 = (f"sudo mke2fs -qF -b 4096 -O journal_dev {log} 4096 && "
            f"sudo mkfs.ext4 -qF -b 4096 -N 4096 -E nodiscard -J device={log} {data}")
    for make, option in ((xfs, f"logdev={log}"), (ext4, "noinit_itable")):
        with changed(f"{make} && sudo mount -o {option} {data} /mnt", "sudo umount /mnt"):
            only_fault("drive", "fail", log[5:])
    return "fail"


@contextmanager
def thin_volume(pool_mib: int) -> Iterator[None]:
    disk, sectors = drive("third"), pool_mib * 2048
    shell(f"sudo modprobe dm_thin_pool && sudo dd if=/dev/zero of={disk} bs=4k count=1 conv=fsync")
    pool = f"0 {sectors} thin-pool /dev/mapper/meta /dev/mapper/data 128 0 1 skip_block_zeroing"
    with mapped("meta", f"0 32768 linear {disk} 0"), \
            mapped("data", f"0 {sectors} linear {disk} 32768"), mapped("pool", pool):
        shell("sudo dmsetup message pool 0 'create_thin 0'")
        with mapped("thin", "0 16777216 thin /dev/mapper/pool 0"):
            yield


def pool_used_mib() -> int:
    shell("sync -f /mnt")
    return int(run("sudo dmsetup status pool", (0,)).stdout.split()[5].split("/")[0]) // 16


def thin() -> str:
    """A thin volume with room"""
    with thin_volume(3072):
        return healthy("/dev/mapper/thin", "reach sd", "pool")


def uncounted() -> str:
    """pmem, and on Linux 6.1 null_blk in place of a ZFS volume"""
    folder = "/sys/kernel/config/nullb/zd0"
    settings = "queue_mode=0 memory_backed=1 size=512 cache_size=64 power=1"
    shell("sudo modprobe null_blk nr_devices=0 && sudo modprobe -a nd_e820 nd_pmem")
    create = f"for s in {settings}; do echo ${{s#*=}} | sudo tee {folder}/${{s%=*}}; done"
    with changed("sudo mount -t configfs none /sys/kernel/config",
                 "sudo umount /sys/kernel/config"), \
            changed(f"sudo mkdir {folder} && {create} && sudo udevadm settle",
                    f"sudo rmdir {folder}"):
        # Since Linux 6.9, null_blk always has a request queue, and so a counter.
        for device in ["/dev/pmem0"] + ["/dev/zd0"] * (not kernel_has("6.9")):
            with mounted(device):
                writes = gate(gates("durable_write_file", 77), "durable_write_file")
            expect("not verified" in writes["summary"] and "plug-pull" in writes["remedy"], writes)
    return "flushes not verified"


def hidden_cache() -> str:
    """NVMe and AHCI with a cache, set to `write through`"""
    for device in (drive("nvme4k"), drive("sata")):
        with mounted(device), \
                written(f"/sys/block/{device[5:]}/queue/write_cache", "write through"):
            writes = gate(gates("durable_write_file", 1), "durable_write_file")
        expect(f"cache of {device[5:]} is on" in writes["reason"], writes["reason"])
    return "fail"


def failing_drives() -> str:
    """NVMe without spare blocks, unreliable, read-only, or without its power-loss backup"""
    for bit in (1, 4, 8, 16):
        device = drive(f"warning{bit}")
        with mounted(device):
            only_fault("drive", "fail", device[5:])
    with remounted(device):
        shell(f"sudo promtact probe {PROFILE}", f"^This host is NOT qualified.*{device[5:]}")
        unseen = rows(gates("hardware_health", 0, sudo=""))["hardware_drive"]
    # QEMU's NVMe drive has a hypervisor's model name. smartctl() tests the advice to run as root.
    expect(unseen["result"] == "not run" and device[5:] in unseen["detail"], str(unseen))
    return "fail; not run without root"


def hot_drive() -> str:
    """NVMe with a temperature alarm"""
    device = drive("warning2")
    with mounted(device):
        only_fault("heat", "warning", device[5:], sudo="")
        return only_fault("heat", "warning", device[5:])


def degraded() -> str:
    """A mirror that has lost a disk"""
    with mirror(), mounted("/dev/md0"):
        shell(f"sudo mdadm /dev/md0 -f {drive('right')}")
        return only_fault("array", "warning", "md0 is degraded")


def busy_disk() -> str:
    in_use: str = rows(gates("disk_at_work", 77, flags=""))["disk_in_use"]["detail"]
    return in_use


def resyncing() -> str:
    """A mirror that resyncs"""
    shell("sudo modprobe raid1")
    with written("/proc/sys/dev/raid/speed_limit_max", "15000"), \
            array("-l1 -n2", "left", "right"), mounted("/dev/md0"):
        expect("md0 is resyncing" in busy_disk(), "the resync is not named")
        return only_fault("array", "warning", "md0 is resyncing") + "; no load"


def busy_multipath() -> str:
    """Multipath NVMe with a live log"""
    with mounted(drive("1")), \
            subprocess.Popen(["python3", "-ISc", SYNCER], stdout=subprocess.PIPE) as log:
        try:
            expect(log.stdout and log.stdout.readline(), "the log did not start")
            expect("nvme" in busy_disk(), "the drive is not named")
        finally:
            log.kill()
    return "no load"


def filesystem_error() -> str:
    """ext4 that has recorded an error"""
    device = drive("left")
    with mounted(device):
        shell(f"echo test | sudo tee /sys/fs/ext4/{device[5:]}/trigger_fs_error && sync -f /mnt")
        return only_fault("filesystem", "warning", device[5:])


def small_pools() -> str:
    """Thin pools of 1 GiB and 200 MiB"""
    for mib, severity in ((1024, "warning"), (200, "fail")):
        with thin_volume(mib), mounted("/dev/mapper/thin"):
            only_fault("pool", severity, "in pool")
    return "warning; fail"


def pool_is_spared() -> str:
    """The snapshot check on a thin pool, as root and as a user"""
    for sudo, taken_max in (("sudo", 150), ("", 64 + 8)):  # half of it; a snapshot and the logs
        with thin_volume(300), mounted("/dev/mapper/thin"):
            before = pool_used_mib()
            gates("disk_at_work", 0, flags="", sudo=sudo)
            taken = pool_used_mib() - before
        expect(16 < taken <= taken_max, f"it took {taken} MiB")
    return "takes half at most; one snapshot"


def adapters() -> list[str]:
    names = {(folder / "address").read_text().strip(): folder.name
             for folder in Path("/sys/class/net").iterdir() if folder.is_dir()}
    return [names[mac] for mac in ADAPTERS]


def routed(name: str) -> AbstractContextManager[None]:
    return changed(f"sudo ip link set {name} up && sudo ip route add default dev {name}",
                   f"sudo ip link set {name} down")


def sound_link() -> None:
    row = rows(gates("hardware_health", 0))["hardware_link"]
    expect(row["result"] == "pass", str(row))


def links() -> str:
    """Links of 10 Gb/s, 32 Gb/s that reports half duplex, 100 Mb/s, and 1 Gb/s at half duplex"""
    with mounted(drive("left")):
        for number, name in enumerate(adapters()):
            with routed(name):
                if number < 2:
                    sound_link()
                else:
                    only_fault("link", "warning", name)
    return "pass; pass; warning; warning"


def bond() -> str:
    """A bond, and then with a dead link"""
    one, other = adapters()[:2]
    create = ("sudo modprobe bonding max_bonds=0 && "
              "sudo ip link add both type bond mode active-backup miimon 100 && "
              f"sudo ip link set {one} master both && sudo ip link set {other} master both")
    with mounted(drive("left")), \
            changed(create, "sudo ip link del both && sudo rmmod bonding"), routed("both"):
        shell("sleep 1")
        sound_link()
        shell(f"sudo ip link set {other} down")
        return "pass; " + only_fault("link", "warning", f"{other} is down")


def carrier() -> str:
    """A link that loses its carrier during the run"""
    flap = "while sleep 1; do sudo ip link set far down; sudo ip link set far up; done"
    with mounted(drive("left")), \
            changed("sudo ip link add near type veth peer name far && sudo ip link set far up",
                    "sudo ip link del near"), routed("near"):
        with subprocess.Popen(["sh", "-c", f"{flap} & read stop; kill $!; wait"],
                              stdin=subprocess.PIPE):
            row = rows(gates("host_health", 0, flags="--duration 3s"))["link_carrier"]
    expect(row["result"] == "warning" and "near" in row["value"], str(row))
    return "warning"


def altering_path() -> str:
    """A path that changes a byte of large packets without breaking their checksums"""
    far = "sudo ip netns exec far"
    create = ("sudo ip netns add far && sudo ip link add near type veth peer name far netns far && "
              "sudo ip address add 192.0.2.1/24 dev near && sudo ip link set near up && "
              f"{far} sh -c 'ip address add 192.0.2.2/24 dev far && ip link set far up' && "
              # A veth verifies no checksum. The filter takes packets whose length has bit 10 set.
              "sudo tc qdisc add dev near clsact && sudo tc filter add dev near egress protocol ip "
              "u32 match u16 0x400 0x400 at 2 action pedit munge offset 1000 u8 set 0x5a")
    listen = f"{far} runuser -u user -- promtact gates listen --address 192.0.2.2 --lifetime 40s"
    with changed(create, "sudo ip link del near; sudo ip netns del far; sudo umount /run/netns"), \
            subprocess.Popen(listen.split(), stdout=subprocess.PIPE, text=True) as listener:
        assert listener.stdout
        listener.stdout.readline()
        token = listener.stdout.readline().split()[1]
        result = report(f"PROMTACT_TOKEN={token} promtact gates --network-only --peer 192.0.2.2 "
                        "--election-timeout 60s --out out", 1)
        listener.communicate()
    row = rows(result)["peer_integrity"]
    expect((row["result"], row["value"]) == ("fail", "TCP to the peer, UDP to the peer"), str(row))
    return "fail"


def memory_error() -> str:
    """A retired page of memory"""
    shell("echo 0x7000000 | sudo tee /sys/devices/system/memory/soft_offline_page")
    with mounted(drive("left")):
        return only_fault("memory", "warning", "4 KiB")


def probed(results: str) -> str:
    lines = shell(f"sudo promtact probe {PROFILE} --results {results}").splitlines()
    return next(line for line in lines if line.startswith("This host is ")).split(":")[0]


def before_reboot() -> str:
    """Qualifies a drive and a mirror, which keep their own results and their names."""
    shell(f"sudo mdadm -CR /dev/md0 -e 1.2 -b none -l1 -n2 --assume-clean --homehost other "
          f"{drive('left')} {drive('right')}")
    for device in (drive("kept"), "/dev/md0"):
        with mounted(device, "1G"):
            shell(f"sudo promtact gates run {STORAGE} {PROFILE} --duration 10s --out /mnt/out")
            expect(probed("/mnt/out") == "This host is qualified", f"{device} is not qualified")
            Path("/mnt/name").write_text(json.dumps(device))
    # The twin gets the whole filesystem with its UUID, so only the serial number differs.
    shell(f"sudo e2image -ra {drive('kept')} {drive('twin')} && sync")
    return "qualified"


def renamed() -> str:
    """A reboot that renames a drive and a mirror; a clone on another drive"""
    shell("sudo udevadm settle; sudo mdadm -Ss; "
          f"sudo mdadm -A /dev/md127 {drive('left')} {drive('right')}")
    for device in (drive("kept"), "/dev/md127"):
        with remounted(device):
            expect(json.loads(Path("/mnt/name").read_text()) != device, "it kept its name")
            expect(probed("/mnt/out") == "This host is qualified", f"{device} lost its verdict")
    with remounted(drive("twin")):
        expect(probed("/mnt/out") == "This host is undecided", "the clone inherited the pass")
    return "still qualified; undecided"


# A retired page stays until the reboot, so only the cells that ignore warnings follow it.
TABLE: list[Callable[[], str]] = [
    nvme_4k, multipath, large_sectors, without_cache, dm_crypt, dm_multipath, arrays, lvm_on_luks,
    thin, write_cache, smartctl, btrfs, btrfs_dead_disk, uncounted, hidden_cache, failing_drives,
    external_journal, hot_drive, degraded, broken_arrays, lvm_raid, old_mirror, resyncing,
    busy_multipath, filesystem_error, small_pools, pool_is_spared, links, bond, carrier,
    altering_path, memory_error, renamed]
