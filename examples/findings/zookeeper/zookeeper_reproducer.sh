#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# usage: unshare -mn zookeeper_reproducer.sh ext4|xfs [sync]
# Starts 3 ZooKeeper servers on a new loop device, creates a znode, cuts the power and restarts
# them. `sync` is the control: it syncs each snapshot.0 before the cut.
# Needs root, libzookeeper-java, default-jre-headless, ip and xfs_io. JAVA and CLASSPATH may name
# another build. Exits with 1 if the znode cannot be read afterwards, 2 on an error.
export CLASSPATH="${CLASSPATH:-/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar}"
java="${JAVA:-/usr/lib/jvm/default-java/bin/java} -Xmx128m -XX:TieredStopAtLevel=1"
work=$(mktemp -d) && disk=$work/disk && mkdir "$disk" || exit 2
trap 'stop; umount "$disk"; rm -r "$work"' EXIT

start() {
    for i in 1 2 3; do
        $java org.apache.zookeeper.server.quorum.QuorumPeerMain "$work/$i.cfg" >"$work/$i.log" 2>&1 &
        servers="$servers $!"
    done
}
stop() {
    for pid in $servers; do kill -KILL "$pid"; done 2>/dev/null
    wait
    servers=
}
# Repeats the command until the ensemble has a leader and answers, or a server gives up.
client() {
    for _ in $(seq 20); do
        $java org.apache.zookeeper.ZooKeeperMain -server 127.0.0.1:2181 "$@" >"$work/out" 2>&1 && return
        grep -q 'exiting abnormally' "$work"/?.log && break
    done
    return 1
}

ip link set lo up && truncate -s 320M "$work/image" && "mkfs.$1" -q "$work/image" &&
    mount -o loop "$work/image" "$disk" || exit 2
for i in 1 2 3; do
    mkdir "$disk/$i" && echo $i >"$disk/$i/myid" || exit 2
    printf '%s\n' tickTime=2000 initLimit=10 syncLimit=5 "dataDir=$disk/$i" "clientPort=218$i" \
        admin.enableServer=false server.1=127.0.0.1:2881:3881 server.2=127.0.0.1:2882:3882 \
        server.3=127.0.0.1:2883:3883 >"$work/$i.cfg"
done
sync -f "$disk"

start
client create /key acknowledged || exit 2
[ "$2" != sync ] || sync "$disk"/?/version-2/snapshot.0 || exit 2
# The power cut: stops all I/O without flushing the page cache or the journal.
xfs_io -x -c shutdown "$disk" && stop && umount "$disk" && mount -o loop "$work/image" "$disk" || exit 2
(cd "$disk" && stat -c '%n: %s bytes' -- ?/version-2/snapshot.*)

start
client get /key && grep -x acknowledged "$work/out" && exit 0
(cd "$work" && grep -m1 'No snapshot found' -- ?.log) || exit 2
exit 1
