#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: short_write_reproducer.sh PREFIX write-file-atomic|atomically ext4|xfs [sync]
# Replaces a file with 8 MB on a new loop device that has room for about 2 MB. PREFIX contains
# node_modules, and `sync` selects the synchronous function.
# Needs root and Node.js. Exits with 1 if the file is neither old nor new, 2 on an error.
cd "$1" && work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'umount "$disk"; rm -r "$work"' EXIT
truncate -s 320M "$work/image" && "mkfs.$3" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" && echo old >"$disk/file" || exit 2
cat /dev/zero >"$disk/filler" 2>/dev/null
truncate -s -2M "$disk/filler" && sync -f "$disk" || exit 2

node --input-type=module -e '
const [name, file, sync] = process.argv.slice(1)
const library = await import(name)
const save = sync ? library.writeFileSync ?? library.sync : library.writeFile ?? library.default
try {
  await save(file, Buffer.alloc(8e6, "new"))
  console.log("the library reports success")
} catch (error) {
  console.log("the library reports", error.message)
}' "$2" "$disk/file" "$4" || exit 2
size=$(wc -c <"$disk/file")
echo "the file has $size bytes; the old content has 4, and the new 8000000"
[ "$size" = 4 ] || [ "$size" = 8000000 ]
