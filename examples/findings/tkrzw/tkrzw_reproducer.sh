#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: tkrzw_reproducer.sh xfs|ext4 [control]
# Cuts the power of a new loop device when a hard Synchronize of SkipDBM has renamed its new file.
# The control syncs that file before the cut, as Synchronize is about to do.
# Needs root, libtkrzw, python3, strace and xfs_io. Exits with 1 if an older record is lost, 2 on
# an error.
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'umount "$disk"; rm -r "$work"' EXIT
truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2

client='
import ctypes, sys
api = ctypes.CDLL("libtkrzw.so.1")
api.tkrzw_dbm_open.restype = ctypes.c_void_p
api.tkrzw_dbm_get.restype = api.tkrzw_get_last_status_message.restype = ctypes.c_char_p
file, action, key = (word.encode() for word in sys.argv[1:])
dbm = ctypes.c_void_p(api.tkrzw_dbm_open(file, True, b"sync_hard=true"))
if dbm and action == b"set":
    api.tkrzw_dbm_set(dbm, key, -1, b"value", -1, True)
    api.tkrzw_dbm_synchronize(dbm, True, None, None, b"")
if not dbm or not api.tkrzw_dbm_get(dbm, key, -1, ctypes.byref(ctypes.c_int32())):
    sys.exit(f"{key} is lost: {api.tkrzw_get_last_status_message()}")
print(key, "is stored")
api.tkrzw_dbm_close(dbm)'

python3 -c "$client" "$disk/db.tks" set old && sync -f "$disk" || exit 2
# The writer is stopped, not killed, because closing the file would make XFS write it out.
strace -D -o "$work/trace" -e trace=/^rename -e inject=/^rename:signal=STOP \
    python3 -c "$client" "$disk/db.tks" set new &
until grep -qs 'stopped by' "$work/trace"; do kill -0 $! && sleep 0.1 || exit 2; done
if [ "$2" = control ]; then sync "$disk/db.tks"; fi
# Any other program's fsync commits the journal. So does a timer.
echo x >"$disk/other" && sync "$disk/other"
# Stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk"
cut=$?
kill -KILL $!
wait
[ $cut = 0 ] && umount "$disk" && mount -o loop "$work/image" "$disk" || exit 2
echo "after the cut:"
python3 -c "$client" "$disk/db.tks" get old
