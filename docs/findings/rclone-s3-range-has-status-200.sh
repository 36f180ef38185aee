#!/bin/sh
# `rclone serve s3` 1.73.3 answers a range request with only that range and a Content-Range, but with
# status 200. A client that goes by the status takes the range for the whole object.
#
# Output seen:
#   200 bytes 1-2/5 el
set -eu
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill -KILL "$server"; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/env" -c conda-forge rclone=1.73.3 >/dev/null
mkdir -p "$folder/data/finding"
printf hello >"$folder/data/finding/key"
"$folder/env/bin/rclone" serve s3 --config /dev/null --addr 127.0.0.1:15900 "$folder/data" >"$folder/log" 2>&1 &
server=$!
seen=$(curl --silent --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused --range 1-2 --output "$folder/body" \
  --write-out '%{http_code} %header{content-range}' http://127.0.0.1:15900/finding/key)
seen="$seen $(cat "$folder/body")"
echo "$seen"
[ "$seen" = "200 bytes 1-2/5 el" ]
