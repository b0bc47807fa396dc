#!/bin/bash
# Runs COMMAND beside the real systemd, which is process 1 of namespaces of its own, and then ends all processes there.
#
#   scripts/campaigns/real-systemd.sh COMMAND...
#
# Needs root, systemd, ip and a mount of cgroup v2. That systemd has none of the machine's units and no network but loopback.
# Its control groups are below the caller's, and what is written to /etc, /run, /usr/local and /var/lib is discarded.
set -euo pipefail

if [ $$ != 1 ]; then
  [ "$(id -u)" = 0 ] || { echo "real-systemd: namespaces need root: run this with sudo" >&2; exit 2; }
  group=$(findmnt -nft cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/real-systemd-$$
  mkdir "$group"
  SYSTEMD_SCRATCH=$(mktemp -d) && export SYSTEMD_SCRATCH
  (
    echo $BASHPID >"$group/cgroup.procs"
    exec unshare --net --mount --pid --cgroup --uts --ipc --kill-child --mount-proc bash "$0" "$@"
  ) &
  disown
  trap 'kill -KILL $! || true; while grep -q "populated 1" "$group/cgroup.events"; do sleep 0.1; done
    find "$group" -depth -type d -exec rmdir {} +; rm -rf "$SYSTEMD_SCRATCH"' EXIT
  until [ -s "$SYSTEMD_SCRATCH/code" ]; do kill -0 $!; sleep 0.2; done
  exit "$(cat "$SYSTEMD_SCRATCH/code")"
fi

for folder in /etc /usr/local; do
  mkdir -p "$SYSTEMD_SCRATCH$folder"/{upper,work}
  mount -t overlay overlay -o "lowerdir=$folder,upperdir=$SYSTEMD_SCRATCH$folder/upper,workdir=$SYSTEMD_SCRATCH$folder/work" $folder
done
for folder in /run /var/lib /etc/systemd /lib/systemd/system{,-generators}; do mount -t tmpfs -o mode=755 tmpfs $folder; done
mkdir /run/dev && cp -a /dev/{null,zero,random,urandom} /run/dev && mount --bind /run/dev /dev
mount --bind -o ro /proc/sys /proc/sys
mount -t sysfs -o ro sys /sys
mount -t cgroup2 cgroup /sys/fs/cgroup
ip link set lo up

mkdir /etc/systemd/system
for name in default sysinit basic; do printf '[Unit]\nDefaultDependencies=no\n' >/lib/systemd/system/$name.target; done
printf '[Manager]\nDefaultStandardOutput=null\n' >/etc/systemd/system.conf
(
  set +e
  timeout 60 sh -c 'until systemctl is-active default.target; do sleep 0.1; done' &>/dev/null && "$@"
  echo $? >"$SYSTEMD_SCRATCH/code"
) &
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_boot env -i container=other /lib/systemd/systemd --log-target=null
