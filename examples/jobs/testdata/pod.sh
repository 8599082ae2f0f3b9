#!/bin/bash
# Usage: pod.sh NAME ADDRESS USER GROUP FS_GROUP MOUNTS COMMAND...
# Runs a command as a kubelet runs a pod with the restricted profile. MOUNTS lists DIRECTORY:PATH pairs.
# The bridge "pods" must exist, and the working directory must hold the program "jobs" and the file "hosts".
set -euo pipefail
name=$1 address=$2 user=$3 group=$4 fs_group=$5 mounts=$6
if [ -z "${IN_POD:-}" ]; then
  ip link del "$name" 2> /dev/null || true
  ip netns del "$name" 2> /dev/null || true
  ip netns add "$name"
  ip link add "$name" master pods up type veth peer name eth0 netns "$name"
  ip -n "$name" address add "$address/24" dev eth0
  ip -n "$name" link set eth0 up
  ip -n "$name" link set lo up
  IN_POD=1 exec nsenter --net="/run/netns/$name" unshare --mount --uts bash "$0" "$@"
fi
hostname "$name"
mkdir -p root
mount -t tmpfs -o mode=755 none root
mkdir root/{etc,proc,sys}
touch root/jobs root/etc/hosts
mount --bind jobs root/jobs
mount --bind hosts root/etc/hosts
mount -t proc none root/proc
mount -t sysfs -o ro none root/sys
for pair in $mounts; do
  directory=${pair%:*} path=root${pair#*:}
  # This is what fsGroup does at every mount.
  chgrp -R "$fs_group" "$directory"
  [ "$directory" = secret ] || { chmod -R ug+rw "$directory"; find "$directory" -type d -exec chmod ug+x,g+s {} +; } || true
  mkdir "$path"
  mount --bind "$directory" "$path"
done
mount -o remount,ro root
exec setpriv --no-new-privs chroot --userspec "$user:$group" --groups "$fs_group" root "${@:7}"
