#!/bin/sh
# Garage 2.2.0, with its default database, answers a PutObject whose key has more than 479 bytes with
# 503 ServiceUnavailable, which clients retry. S3 allows 1,024 bytes, and refuses more with 400.
#
# Output seen:
#   479 200
#   480 503 ServiceUnavailable
set -eu
folder=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill -KILL "$server"; rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/env" -c conda-forge garage=2.2.0 >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet boto3==1.45.8
AWS_ACCESS_KEY_ID=GK$(printf %024d 0)
AWS_SECRET_ACCESS_KEY=$(printf %064d 0)
export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_MAX_ATTEMPTS=1
export NO_PROXY=127.0.0.1 GARAGE_CONFIG_FILE="$folder/garage.toml" PATH="$folder/env/bin:$PATH" RUST_LOG=error
cat >"$GARAGE_CONFIG_FILE" <<TOML
metadata_dir = "$folder/meta"
data_dir = "$folder/data"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:15901"
rpc_public_addr = "127.0.0.1:15901"
rpc_secret = "$AWS_SECRET_ACCESS_KEY"
s3_api = { s3_region = "us-east-1", api_bind_addr = "127.0.0.1:15900" }
TOML
garage server >"$folder/log" 2>&1 &
server=$!
curl --silent --output /dev/null --retry 60 --retry-delay 1 --retry-connrefused http://127.0.0.1:15900/
{
  garage layout assign --zone=local --capacity=1G "$(garage node id -q | cut -c -16)"
  garage layout apply --version=1
  garage key import --yes "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
  garage key allow --create-bucket "$AWS_ACCESS_KEY_ID"
} >/dev/null
"$folder/venv/bin/python" - <<'PYTHON'
import boto3

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:15900")
s3.create_bucket(Bucket="finding")
print(479, s3.put_object(Bucket="finding", Key="x" * 479, Body=b"value")["ResponseMetadata"]["HTTPStatusCode"])
try:
    s3.put_object(Bucket="finding", Key="x" * 480, Body=b"value")
except s3.exceptions.ClientError as error:
    seen = error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
    print(480, *seen)
    assert seen == (503, "ServiceUnavailable")
else:
    raise SystemExit("the key was accepted")
PYTHON
