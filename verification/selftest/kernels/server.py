# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""The drives and adapters that QEMU adds to a guest for the table of hardware."""

from pathlib import Path

# By serial number. The kernel names the drives of one kind in the order in which they are given.
DRIVES = {
    "nvme4k": "nvme,logical_block_size=4096,physical_block_size=4096",
    "cacheoff": "nvme,write-cache=off",
    **{f"warning{bit}": f"nvme,smart_critical_warning={bit}" for bit in (1, 2, 4, 8, 16)},
    "sata": "ide-hd,bus=ide.0,model=SSD",  # QEMU's own model would mark it as virtual
    "satathrough": "ide-hd,bus=ide.1,write-cache=off",
    "megasas": "scsi-hd,bus=raid.0,write-cache=off,physical_block_size=4096",
    "sector32k": "scsi-hd,bus=san.0,physical_block_size=32768",
    "left": "scsi-hd,bus=san.0",
    "right": "scsi-hd,bus=san.0",
    "third": "scsi-hd,bus=san.0",
    "kept": "nvme",
    "twin": "nvme",
}
# These hubs lead nowhere.
ADAPTERS = {"02:00:00:00:00:01": "speed=10000,duplex=full",
            "02:00:00:00:00:02": "speed=32000,duplex=half",
            "02:00:00:00:00:03": "speed=100,duplex=full",
            "02:00:00:00:00:04": "speed=1000,duplex=half"}


def drive(image: Path, name: str, device: str) -> str:
    if not image.exists():
        with image.open("wb") as file:
            file.truncate(4 << 30)
    return (f"-drive file={image},format=raw,if=none,id={name},cache=unsafe,file.locking=off "
            f"-device {device},drive={name},serial={image.stem}")


def settings(images: Path, reverse: bool) -> dict[str, str]:
    """For boot.sh. Creates the images that the folder lacks."""
    drives = [drive(images / f"{serial}.img", serial, device) for serial, device in DRIVES.items()]
    paths = [drive(images / "lun.img", f"path{n}", "scsi-hd,bus=san.0,wwn=0x5000000000000001")
             for n in (1, 2)]
    adapters = [f"-netdev hubport,id=hub{n},hubid={n} "
                f"-device virtio-net-pci,netdev=hub{n},mac={mac},{link},romfile="
                for n, (mac, link) in enumerate(ADAPTERS.items())]
    devices = ["-device megasas-gen2,id=raid -device virtio-scsi-pci,id=san",
               *(drives[::-1] if reverse else drives), *paths, *adapters]
    # memmap turns 512 MiB of the guest's memory into /dev/pmem0.
    return {"DEVICES": " ".join(devices), "APPEND": "memmap=512M!1G", "TIMEOUT": "3600"}
