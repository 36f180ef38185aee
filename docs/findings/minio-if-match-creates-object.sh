#!/bin/sh
# MinIO 2025-01-20 creates an object for a PutObject with If-Match although the key does not exist,
# so a compare-and-swap can bring back a deleted object. Amazon S3 documents 404 for this request.
#
# Output seen:
#   200 b'second'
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
tag = s3.put_object(Bucket="finding", Key="key", Body=b"first")["ETag"]
s3.delete_object(Bucket="finding", Key="key")
status = s3.put_object(Bucket="finding", Key="key", Body=b"second", IfMatch=tag)["ResponseMetadata"]["HTTPStatusCode"]
body = s3.get_object(Bucket="finding", Key="key")["Body"].read()
print(status, body)
assert (status, body) == (200, b"second")
PYTHON
