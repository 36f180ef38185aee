#!/bin/sh
# The Lua function redis.acl_check_cmd validates the number of arguments on Redis 8.8.0, but not on
# Valkey 9.1.0. A script that checks a list of commands with one fixed argument list works on Valkey
# and raises an error on Redis.
#
# Output seen for redis.acl_check_cmd('GET', 'a', 'b'):
#   redis-server: ERR Wrong number of args for redis.acl_check_cmd() ...
#   valkey-server: 1
set -eu
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$folder"' EXIT

check() { # name, version, expected start of the reply
  micromamba create --quiet --yes -p "$folder/$1" -c conda-forge "$1-server=$2" >/dev/null
  socket="$folder/$1.sock"
  "$folder/$1/bin/$1-server" --port 0 --unixsocket "$socket" --save '' >/dev/null &
  server=$!
  for _ in $(seq 100); do [ -S "$socket" ] || sleep 0.1; done
  reply=$("$folder/$1/bin/$1-cli" -s "$socket" EVAL "return redis.acl_check_cmd('GET', 'a', 'b')" 0)
  kill "$server"
  server=
  echo "$1-server: $reply"
  case $reply in "$3"*) ;; *) exit 1 ;; esac
}

check redis 8.8.0 "ERR Wrong number of args"
check valkey 9.1.0 1
