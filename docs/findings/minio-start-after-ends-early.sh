#!/bin/sh
# MinIO 2025-01-20 ends a listing early, with IsTruncated false, if StartAfter lies in the directory
# a/ and more keys than fit in a page sort between "a" and "a/". A larger MaxKeys finds the keys.
#
# Output seen with the keys a-00 to a-29, a/1, a/2 and b, and StartAfter a/1:
#   MaxKeys 5: [] False
#   MaxKeys 100: ['a/2', 'b'] False
set -eu
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill -KILL "$server"; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/env" -c conda-forge minio-server=2025.01.20 >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet boto3==1.45.8
mkdir "$folder/data"
export AWS_ACCESS_KEY_ID=finding AWS_SECRET_ACCESS_KEY=finding-secret NO_PROXY=127.0.0.1
MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY "$folder/env/bin/minio" server \
  --address 127.0.0.1:15900 --certs-dir "$folder/certs" "$folder/data" >"$folder/log" 2>&1 &
server=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused http://127.0.0.1:15900/
"$folder/venv/bin/python" - <<'PYTHON'
import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:15900")
s3.create_bucket(Bucket="finding")
for key in [f"a-{number:02}" for number in range(30)] + ["a/1", "a/2", "b"]:
    s3.put_object(Bucket="finding", Key=key, Body=b"value")
for size, expected in ((5, []), (100, ["a/2", "b"])):
    page = s3.list_objects_v2(Bucket="finding", StartAfter="a/1", MaxKeys=size)
    keys = [entry["Key"] for entry in page.get("Contents", [])]
    print(f"MaxKeys {size}:", keys, page["IsTruncated"])
    assert keys == expected and not page["IsTruncated"]
PYTHON
