#!/bin/sh
# On Redis 8.8.0, master_replid2 in INFO does not show whether a primary was promoted, once the server
# has restarted. A primary that was never a replica gets one from its own snapshot. A promoted replica
# loses it when it restarts from its append-only file.
#
# Output seen:
#   before the restart: original unset, promoted set
#   after the restart: original set, promoted unset
set -eu
folder=$(mktemp -d)
micromamba create --quiet --yes -p "$folder/env" -c conda-forge redis-server=8.8.0 >/dev/null
PATH="$folder/env/bin:$PATH"
original=7611
promoted=7612
trap 'redis-cli -p $original SHUTDOWN NOSAVE; redis-cli -p $promoted SHUTDOWN NOSAVE; rm -rf "$folder"' EXIT

start() { # port, appendonly
  mkdir -p "$folder/$1"
  redis-server --port "$1" --bind 127.0.0.1 --dir "$folder/$1" --appendonly "$2" \
    --repl-diskless-sync-delay 0 >/dev/null &
  sleep 2
}
state() { redis-cli -p "$1" INFO replication | grep -q '^master_replid2:0*[1-9a-f]' && echo set || echo unset; }
expect() {
  seen="original $(state $original), promoted $(state $promoted)"
  echo "$1 the restart: $seen"
  [ "$seen" = "$2" ]
}

start $original no
start $promoted yes
redis-cli -p $promoted REPLICAOF 127.0.0.1 $original >/dev/null
printf 'SET a 1\nWAIT 1 20000\n' | redis-cli -p $original >/dev/null
sleep 2
redis-cli -p $promoted REPLICAOF NO ONE >/dev/null
expect before "original unset, promoted set"
redis-cli -p $original SHUTDOWN SAVE
redis-cli -p $promoted SHUTDOWN
wait
start $original no
start $promoted yes
expect after "original set, promoted unset"
