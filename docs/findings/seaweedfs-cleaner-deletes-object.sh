#!/bin/sh
# SeaweedFS 4.18 deletes an acknowledged object. After a/b/c is deleted, its empty-folder cleaner removes
# a/b and a, and in its next cycle deletes the name a again, although that is an object by then.
#
# Output seen:
#   stored a: b'value'
#   a still exists: False
set -eu
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill -KILL "$server"; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/env" -c conda-forge seaweedfs=4.18 >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet boto3==1.45.8
mkdir "$folder/data"
export AWS_ACCESS_KEY_ID=finding AWS_SECRET_ACCESS_KEY=finding-secret NO_PROXY=127.0.0.1
"$folder/env/bin/weed" -logtostderr=true server -dir="$folder/data" -ip=127.0.0.1 -master.telemetry=false \
  -master.port=15901 -volume.port=15902 -filer.port=15903 -s3 -s3.port=15900 -s3.port.iceberg=0 >"$folder/log" 2>&1 &
server=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused http://127.0.0.1:15900/
"$folder/venv/bin/python" - <<'PYTHON'
import time

import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:15900")
s3.create_bucket(Bucket="finding")


def exists(key):
    try:
        return bool(s3.head_object(Bucket="finding", Key=key))
    except s3.exceptions.ClientError:
        return False


def wait_until_gone(key):
    deadline = time.monotonic() + 60
    while exists(key) and time.monotonic() < deadline:
        time.sleep(0.5)


s3.put_object(Bucket="finding", Key="a/b/c", Body=b"value")
s3.delete_object(Bucket="finding", Key="a/b/c")
wait_until_gone("a/")
s3.put_object(Bucket="finding", Key="a", Body=b"value")
print("stored a:", s3.get_object(Bucket="finding", Key="a")["Body"].read())
wait_until_gone("a")
print("a still exists:", exists("a"))
assert not exists("a")
PYTHON
