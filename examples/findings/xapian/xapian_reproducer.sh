#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: xapian_reproducer.sh ext4|xfs [syncdir]
# Cuts the power of a new loop device after a commit of Xapian, and then during one. `syncdir` is
# the control: the writer syncs the directory after each commit.
# Needs root, python3-xapian, strace and xfs_io. Exits with 1 if a commit is lost, 2 on an error.
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'umount "$disk"; rm -r "$work"' EXIT
truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2

# Stops all I/O without flushing the page cache or the journal, and mounts the disk again.
power_cut() {
    xfs_io -x -c shutdown "$disk" && umount "$disk" && mount -o loop "$work/image" "$disk" || exit 2
}
writer='
import os, sys, xapian
database = xapian.WritableDatabase(sys.argv[1])
for number in range(1, 11):
    document = xapian.Document()
    document.set_data(str(number))
    document.add_term(f"t{number}")
    database.add_document(document)
    database.commit()
    if sys.argv[2] == "syncdir":
        os.fsync(os.open(sys.argv[1], os.O_RDONLY))
    print(number, flush=True)'
reader='
import sys, xapian
try:
    found = len(list(xapian.WritableDatabase(sys.argv[1]).postlist("")))
except xapian.Error as error:
    sys.exit(f"{type(error).__name__}: {error}")
print(found, "documents")
sys.exit(found < int(sys.argv[2]))'

last=$(python3 -c "$writer" "$disk/a" "$2" | tail -1)
[ "$last" = 10 ] || exit 2
power_cut
echo "cut after commit $last had returned:"
python3 -c "$reader" "$disk/a" "$last" || lost=1

# strace kills the writer when it has synced the tables, and is about to sync the version file.
last=$(strace -o /dev/null -P "$disk/b/v.tmp" -e inject=fdatasync:signal=KILL:when=8 \
    python3 -c "$writer" "$disk/b" "$2" | tail -1)
[ "$last" -lt 10 ] || exit 2
power_cut
echo "cut during the commit after $last:"
python3 -c "$reader" "$disk/b" "$last" || lost=1
exit "${lost:-0}"
