# Defines the commands for test/manual/commands.compat.test.ts: a server that a reader would start in another terminal, or as a service, runs in the
# background, and a client waits until it is ready. The test sets STAGE (a folder), PROJECT, ETCD (the folder of real etcd's commands), and the
# ports that replace 2379 and 2380 where a command does not specify one.
set -eu -o pipefail
export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=30s # for a busy machine
mkdir -p "$STAGE/servers"
cd "$STAGE"

# NAME: the following commands are run on this machine, with its own /etc, /var and services.
machine() {
  MACHINE=$1
  mkdir -p "$STAGE/$1/etc/default" "$STAGE/$1/etc/systemd/system" "$STAGE/$1/var/lib"
  cp "$STAGE"/*.service "$STAGE/$1/etc/systemd/system/"
  ln -sfn "$1/etc" "$STAGE/etc"
  ln -sfn "$1/var" "$STAGE/var"
}

# NAME COMMAND...: starts a server. Its process ID and its log are stored under the name.
start_server() {
  local name=$1 given=" ${*:2} "
  local -a settings=()
  shift
  if [ -n "${ONE_AT_A_TIME-}" ]; then
    await_servers
    stop_all
  fi
  if [[ $given != *" --config-file"* && $given != *" WALNUT_CLUSTER_DIR="* && $given != *" --cluster-dir"* ]]; then
    [[ $given == *" --listen-client-urls"* ]] || settings+=("ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:$CLIENT_PORT")
    [[ $given == *" --advertise-client-urls"* ]] || settings+=("ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:$CLIENT_PORT")
    [[ $given == *" --listen-peer-urls"* ]] || settings+=("ETCD_LISTEN_PEER_URLS=http://127.0.0.1:$PEER_PORT")
    [[ $given == *" --initial-advertise-peer-urls"* ]] || settings+=("ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:$PEER_PORT")
    [[ $given == *" --name"* || $given == *ETCD_NAME* || -n ${ETCD_NAME-} ]] || settings+=("ETCD_INITIAL_CLUSTER=default=http://127.0.0.1:$PEER_PORT")
  fi
  # A background job opens its output only when it gets to run. Until then the log of an earlier start would say that the server is ready.
  : >"$STAGE/servers/$name.log"
  # The folder itself, which stays when another machine has its turn.
  env "${settings[@]}" "${@//$STAGE\/var\//$STAGE/$MACHINE/var/}" >"$STAGE/servers/$name.log" 2>&1 </dev/null &
  echo $! >"$STAGE/servers/$name.pid"
  disown
}

# PROCESS ID: false for a process that has ended and that its parent has not yet waited for.
is_running() { [ -e "/proc/$1/exe" ]; }

stop_server() {
  local file=$STAGE/servers/$1.pid pid
  [ -e "$file" ] || return 0
  pid=$(cat "$file")
  kill "$pid" 2>/dev/null || true
  while is_running "$pid"; do sleep 0.1; done
  rm "$file"
}

stop_all() {
  local file
  for file in "$STAGE"/servers/*.pid; do
    [ ! -e "$file" ] || stop_server "$(basename "$file" .pid)"
  done
}

# At the end the data is no longer needed, so the members need not stop cleanly.
kill_all() {
  local pid
  for pid in "${running[@]}" $(cat "$STAGE"/servers/*.pid 2>/dev/null); do
    kill -KILL "$pid" 2>/dev/null || true
    while is_running "$pid"; do sleep 0.01; done
  done
}
trap kill_all EXIT

# NAME PROGRAM...: a program that a reader would interrupt runs in the background until `interrupt`. Its output is in NAME.out.
running=()
until_interrupted() {
  await_servers
  : >"$STAGE/$1.out" # as in start_server
  env "${@:2}" >"$STAGE/$1.out" &
  running+=($!)
  disown
}

interrupt() {
  local pid
  for pid in "${running[@]}"; do
    kill "$pid" 2>/dev/null || true
    while is_running "$pid"; do sleep 0.1; done
  done
  running=()
}

# -o FILE: the tests do not need the program age.
age-keygen() {
  mkdir -p "$(dirname "$2")"
  (cd "$PROJECT" && node --input-type=module -e 'console.log(await (await import("age-encryption")).generateX25519Identity())') >"$2"
  chmod 600 "$2"
}

# COMMAND...: returns when the command succeeds.
await() {
  local attempt
  for attempt in {1..600}; do
    ! "$@" || return 0
    sleep 0.1
  done
  echo "in vain: $*" >&2
  return 1
}

# Returns when every server that was started serves clients.
await_servers() {
  local file log
  for file in "$STAGE"/servers/*.pid; do
    [ -e "$file" ] || continue
    log=${file%.pid}.log
    until grep -qs "ready to serve client requests" "$log"; do
      is_running "$(cat "$file")" || { tail -n 5 "$log" >&2; return 1; }
      sleep 0.1
    done
  done
}

# The servers of a page are alternatives: each start waits until the server before it serves clients, and stops that one.
one_at_a_time() { ONE_AT_A_TIME=yes; }

# COMMAND...: a change of members is refused until those that have just started were connected for some seconds.
when_healthy() {
  local attempt code
  for attempt in {1..100}; do
    code=0
    "$@" 2>"$STAGE/refusal" || code=$?
    grep -qs "unhealthy cluster" "$STAGE/refusal" || break
    sleep 0.1
  done
  cat "$STAGE/refusal" >&2
  return "$code"
}

# COMMAND...: a client command. Without an endpoint it uses the port that replaces 2379.
client() {
  await_servers
  [[ " $* " != *" member add "* ]] || set -- when_healthy "$@"
  if [[ " $* " == *" --endpoints"* ]]; then
    "$@"
  else
    ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS-127.0.0.1:$CLIENT_PORT} "$@"
  fi
}

walnut() {
  set -- "${@/#s3:\/\/bucket/file://$STAGE/bucket}" # a folder stands in for the bucket
  [ -z "${MOMENT-}" ] || set -- "${@/#14:02/$MOMENT}"
  [[ -z ${FULL_REVISION-} || $* != "compaction --physical 14 "* ]] || set -- "${@/#14/$FULL_REVISION}"
  # The check of a whole cluster waits until its timeouts for the members that are down.
  [[ $* != "doctor --endpoints="*,* ]] || local -x ETCDCTL_COMMAND_TIMEOUT=5s ETCDCTL_DIAL_TIMEOUT=4s
  case ${1-} in
    archive)
      if [[ $2 = verify || $2 = hand-over || $2 = fetch ]]; then
        "$PROJECT/dist/package/walnut.cjs" "$@"
      else
        until_interrupted archive "ETCDCTL_ENDPOINTS=127.0.0.1:$CLIENT_PORT" "$PROJECT/dist/package/walnut.cjs" "$@"
        await test -e "${4#file://}/timelines/000001.json"
      fi
      ;;
    open)
      until_interrupted open "$PROJECT/dist/package/walnut.cjs" "$@"
      await grep -qs "^Open this address" "$STAGE/open.out"
      command curl -sf -o /dev/null "$(head -n 1 "$STAGE/open.out")"
      interrupt
      ;;
    elect | make-mirror) until_interrupted "$1" "ETCDCTL_ENDPOINTS=127.0.0.1:$CLIENT_PORT" "$PROJECT/dist/package/walnut.cjs" "$@" ;;
    "" | --name* | --data-dir* | --config-file* | --listen-* | --enable-*) start_server "walnut-$RANDOM" "$PROJECT/dist/package/walnut.cjs" "$@" ;;
    *) client "$PROJECT/dist/package/walnut.cjs" "$@" ;;
  esac
}
# The command in a checkout.
dist/package/walnut.cjs() { walnut "$@"; }
etcd() { start_server "etcd-$RANDOM" "$ETCD/etcd" "$@"; }
etcdctl() { client "$ETCD/etcdctl" "$@"; }
etcdutl() { "$ETCD/etcdutl" "$@"; }
# An error of the server fails the test, too. A profile takes a second.
curl() {
  local -a given=(--fail-with-body "${@/seconds=30/seconds=1}")
  if [ "$1" = -N ]; then
    until_interrupted curl curl "${given[@]}"
  else
    await_servers && command curl "${given[@]}"
  fi
}
npx() { "$@"; }
# The test runs because `npm ci` and `npm test` do.
npm() { [ "$1" != start ] || walnut; }
sudo() {
  [ "$1" != -u ] || shift 2
  "$@"
}
chown() { :; }
nohup() { "$@"; }
useradd() { mkdir -p "$STAGE/var/lib/etcd"; }
journalctl() { await_servers && cat "$STAGE/servers/$MACHINE-$2.log"; }

# systemd for one machine: ExecStart and Environment of a unit and its drop-ins, and the manager's own environment.
systemctl() {
  local action=$1 unit=${!#}
  [[ $action != enable || $2 = --now ]] || return 0
  case $action in
    start | stop | restart | enable)
      [ "$action" = start ] || stop_server "$MACHINE-$unit"
      [ "$action" = stop ] || start_unit "$unit"
      ;;
    set-environment) echo "$2" >>"$STAGE/manager.env" ;;
    unset-environment) sed -i "/^$2=/d" "$STAGE/manager.env" ;;
    daemon-reload) ;;
    *) echo "systemctl $action is not part of the test" >&2 && return 1 ;;
  esac
}

start_unit() {
  local unit=$STAGE/etc/systemd/system/$1.service line command=
  local -a environment=() words
  while read -r line; do
    case $line in
      ExecStart=*) command=${line#ExecStart=} ;;
      EnvironmentFile=*) mapfile -t -O ${#environment[@]} environment <"${line#EnvironmentFile=}" ;;
      Environment=*) environment+=("${line#Environment=}") ;;
    esac
  done <<<"$(cat "$unit" "$unit".d/*.conf 2>/dev/null)" # no process substitution, which a later `wait` would include
  [ ! -e "$STAGE/manager.env" ] || mapfile -t -O ${#environment[@]} environment <"$STAGE/manager.env"
  command=${command/#\/usr\/local\/bin\/walnut/$PROJECT/dist/package/walnut.cjs}
  read -ra words <<<"${command/#\/usr\/bin\/etcd/$ETCD/etcd}"
  start_server "$MACHINE-$1" env "${environment[@]}" "${words[@]}"
}

# What the pages assume: the unit `walnut` of docs/operate/production.md on each machine, and etcd as a service with some keys.
cat >"$STAGE/walnut.service" <<END
[Service]
EnvironmentFile=$STAGE/etc/default/walnut
ExecStart=/usr/local/bin/walnut
END

# PAGE: from the next `machine` on, the unit `etcd` is the one that the page shows.
unit_of() {
  sed -n '/^```ini$/,/^```$/{/^```/!p}' "$PROJECT/$1" | sed "s,=/etc/,=$STAGE/etc/," >"$STAGE/etcd.service"
}

etcd_service() {
  cat >"$STAGE/etc/systemd/system/etcd.service" <<END
[Service]
Environment=ETCD_NAME=m1
Environment=ETCD_DATA_DIR=$STAGE/var/lib/etcd
ExecStart=/usr/bin/etcd
END
  systemctl start etcd
  etcdctl put greeting hello
}

# etcd|walnut [SETTING=VALUE]: the service with an empty data directory; no other server is running.
fresh() {
  stop_all
  rm -rf "$STAGE"/default/var/lib/*
  mkdir -p "$STAGE/default/var/tmp"
  machine default
  [ "$1" = etcd ] || printf '%s\n' ETCD_NAME=m1 "ETCD_DATA_DIR=$STAGE/var/lib/etcd/cluster" >"$STAGE/etc/default/walnut"
  [ "$1" = walnut ] || printf '%s\n' "[Service]" "Environment=ETCD_NAME=m1" "Environment=ETCD_DATA_DIR=$STAGE/var/lib/etcd" \
    ${2+"Environment=$2"} "ExecStart=/usr/bin/etcd" >"$STAGE/etc/systemd/system/etcd.service"
  systemctl start etcd
  etcdctl put greeting hello
}

# An etcd that three addresses reach, copies of its directory (one is damaged), and a saved snapshot.
directory_with_copies() {
  local host key copy urls=
  for host in 1 11 12; do urls+=,http://127.0.0.$host:$CLIENT_PORT; done
  fresh etcd "ETCD_LISTEN_CLIENT_URLS=${urls#,}"
  for key in deployments/shop/web secrets/shop/login pods/shop/web-{1..9}; do etcdctl put "/registry/$key" "$key"; done
  etcdctl snapshot save backup.db
  systemctl stop etcd
  mkdir -p mnt/member-2
  cp -a var/lib/etcd mnt/member-2/
  for copy in m1 m2 m3; do cp -a var/lib/etcd $copy.etcd; done
  damage_log deployments
  mv var/lib/etcd default.etcd
  cp -a m1.etcd var/lib/etcd
  systemctl start etcd
}

# TEXT: a byte in the log of the stopped etcd changes, where it has this text first.
damage_log() {
  local log
  log=$(echo "$STAGE"/var/lib/etcd/member/wal/0*.wal)
  printf X | dd of="$log" bs=1 seek="$(grep -abo "$1" "$log" | head -n 1 | cut -d: -f1)" conv=notrunc status=none
}

# Number of commits of the backend.
commits() { command curl -s "http://127.0.0.1:$CLIENT_PORT/metrics" | grep '^etcd_disk_backend_commit_duration_seconds_count'; }

# Writes new versions of a large value until the server rejects them. Each is committed before the next one, because the size of the file depends
# on what a commit contains. The number of versions still varies, so a later compaction at the page's revision 14 uses the real one.
fill_database() {
  head -c 1400000 /dev/zero | tr '\0' x >report
  local version before
  for version in {1..20}; do
    before=$(commits)
    if ! etcdctl put app/report <report 2>/dev/null; then
      FULL_REVISION=$(etcdctl endpoint status -w fields | sed -n 's/^"Revision" : //p')
      return 0
    fi
    while [ "$(commits)" = "$before" ]; do sleep 0.02; done
  done
  echo "the database is not full after $version versions" >&2
  return 1
}

# `14:02` in later commands of walnut is this moment.
call_this_moment_14:02() { MOMENT=$(date +%T.%3N); }

# NAME: a machine with the settings of m1, but its own name and address. Its member is a real etcd, which starts faster.
like_m1() {
  machine "$1"
  sed "/^ETCD_INITIAL_CLUSTER=/!{s/m1/$1/;s/127.0.0.11/127.0.0.1${1#m}/;s/,http:.*//}" "$STAGE/m1/etc/default/walnut" >"$STAGE/etc/default/walnut"
  local -a environment
  mapfile -t environment <"$STAGE/etc/default/walnut"
  start_server "$1-walnut" env "${environment[@]}" "$ETCD/etcd"
}

# NAME: a machine with the cluster directory and the settings of m1, but its own name.
clone_m1() {
  mkdir "$STAGE/$1"
  cp -a "$STAGE/m1/etc" "$STAGE/$1/"
  machine "$1"
  sed -i "s/^ETCD_NAME=.*/ETCD_NAME=$1/" "$STAGE/etc/default/walnut"
  systemctl start etcd
}

# FILE: a configuration file for the data in /var/lib/etcd.
config_file() {
  cat >"$1" <<END
name: m1
data-dir: $STAGE/$MACHINE/var/lib/etcd
listen-client-urls: http://127.0.0.1:$CLIENT_PORT
advertise-client-urls: http://127.0.0.1:$CLIENT_PORT
listen-peer-urls: http://127.0.0.1:$PEER_PORT
initial-advertise-peer-urls: http://127.0.0.1:$PEER_PORT
END
}

# URL: the cluster accepts a member. In the first seconds after their start, its members have not been connected long enough.
can_add_member() {
  local added
  added=$(etcdctl member add probe --learner --peer-urls="$1" 2>/dev/null) || return 1
  etcdctl member remove "$(awk '/added to cluster/ { print $2 }' <<<"$added")"
}

# m1, m2 and m3 run as the unit `etcd`, and then the last two are killed.
lose_two_of_three() {
  local n cluster=
  stop_all
  for n in 1 2 3; do cluster+=,m$n=http://127.0.0.1$n:$PEER_PORT; done
  for n in 3 2 1; do
    machine m$n
    printf '%s\n' "[Service]" "EnvironmentFile=$STAGE/etc/default/etcd" ExecStart=/usr/bin/etcd >"$STAGE/etc/systemd/system/etcd.service"
    printf '%s\n' ETCD_NAME=m$n "ETCD_DATA_DIR=$STAGE/m$n/var/lib/etcd" "ETCD_INITIAL_CLUSTER=${cluster#,}" \
      ETCD_{LISTEN,INITIAL_ADVERTISE}_PEER_URLS=http://127.0.0.1$n:$PEER_PORT \
      ETCD_{LISTEN,ADVERTISE}_CLIENT_URLS=http://127.0.0.1$n:$CLIENT_PORT >"$STAGE/etc/default/etcd"
    systemctl start etcd
  done
  etcdctl put greeting hello --endpoints="127.0.0.11:$CLIENT_PORT"
  for n in 2 3; do
    kill -KILL "$(cat "$STAGE/servers/m$n-etcd.pid")"
    stop_server m$n-etcd
  done
  await has_no_leader "127.0.0.11:$CLIENT_PORT"
}

# ADDRESS: the member there knows that it has no leader.
has_no_leader() { [[ $(command curl -s "http://$1/metrics") == *"etcd_server_has_leader 0"* ]]; }

# ADDRESS: another etcd, whose member has this address.
etcd_at() {
  etcd --name other --data-dir "$STAGE/other.etcd" --listen-peer-urls "http://$1:$PEER_PORT" --initial-advertise-peer-urls "http://$1:$PEER_PORT" \
    --listen-client-urls "http://$1:$CLIENT_PORT" --advertise-client-urls "http://$1:$CLIENT_PORT"
}

# ENDPOINTS PREFIX: there are keys with the prefix.
has_keys() { [ -n "$(etcdctl get "$2" --prefix --keys-only --endpoints="$1")" ]; }

# ENDPOINTS: all of them have the same keys.
same_hash() { [ "$(etcdctl endpoint hashkv --endpoints="$1" | cut -d' ' -f2 | sort -u | wc -l)" = 1 ]; }

# What a page shows for m1 also happens on m2 and m3. After the restore, all members start.
wipe_others() { for m in m2 m3; do machine $m; systemctl stop etcd; rm -r var/lib/etcd/cluster; done; }
# [SOURCE]: sets FLAGS to the flags that a restore prints for all members.
read_printed_flags() {
  FLAGS=$(grep -om1 -- '--bump-revision=.*' <<<"$(walnut snapshot restore "$@" --cluster-dir etc/walnut --data-dir var/lib/etcd/cluster --name m1 2>&1)")
}
# Restores each member that has no data yet. Without flags for the revision, it takes the printed ones.
restore_others() {
  [[ $* == *--bump-revision* ]] || { read_printed_flags "$@"; set -- "$@" $FLAGS; }
  for m in m1 m2 m3; do
    machine $m
    [ -d var/lib/etcd/cluster/member ] || walnut snapshot restore "$@" --cluster-dir etc/walnut --data-dir var/lib/etcd/cluster --name $m
  done
  for m in m1 m2 m3; do machine $m; systemctl start etcd; done
}

# Sets ID from the command that doctor prints.
id_for_hand_over() { ID=$(grep -oPm1 -- '--cluster-id=\K\w+' <<<"$(walnut doctor --cluster-dir prod)"); }

# The reader's own program, which a page runs under a lock.
printf '#!/bin/sh\n' >job.sh
chmod +x job.sh
machine default
