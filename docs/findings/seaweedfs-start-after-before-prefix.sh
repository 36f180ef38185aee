#!/bin/sh
# SeaweedFS 4.18 returns an empty listing if StartAfter sorts before a Prefix that ends in a slash.
# Every key with the prefix comes after that position, so all should be listed, as MinIO does.
#
# Output seen with the keys p/1 and p/2, and Prefix p/:
#   StartAfter a: []
#   StartAfter p/0: ['p/1', 'p/2']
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
import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:15900")
s3.create_bucket(Bucket="finding")
for key in ("p/1", "p/2"):
    s3.put_object(Bucket="finding", Key=key, Body=b"value")
for after, expected in (("a", []), ("p/0", ["p/1", "p/2"])):
    page = s3.list_objects_v2(Bucket="finding", Prefix="p/", StartAfter=after)
    keys = [entry["Key"] for entry in page.get("Contents", [])]
    print(f"StartAfter {after}:", keys)
    assert keys == expected
PYTHON
