#!/bin/sh
# When MinIO 2025-01-20 gets SIGTERM, it answers some PutObject requests with status 499, ClientDisconnected,
# although the client is still connected and the object is stored. A client that takes a 4xx for a refusal is wrong.
#
# Output seen:
#   499 ClientDisconnected b'value'
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
micromamba create --quiet --yes -p "$folder/env" -c conda-forge minio-server=2025.01.20 >/dev/null
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet boto3==1.45.8
mkdir -p "$folder/data/finding"
export AWS_ACCESS_KEY_ID=finding AWS_SECRET_ACCESS_KEY=finding-secret NO_PROXY=127.0.0.1
export MINIO_ROOT_USER=finding MINIO_ROOT_PASSWORD=finding-secret
cd "$folder"
venv/bin/python - <<'PYTHON'
import concurrent.futures, contextlib, subprocess, time, uuid

import boto3, botocore.config, botocore.exceptions

s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:15900",
                  config=botocore.config.Config(retries={"total_max_attempts": 1}, max_pool_connections=32))


@contextlib.contextmanager
def minio():
    with subprocess.Popen(["env/bin/minio", "server", "--address", "127.0.0.1:15900", "--certs-dir", "certs", "data"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            for _ in range(300):
                with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
                    s3.head_bucket(Bucket="finding")
                    break
                time.sleep(0.1)
            yield server
        finally:
            server.kill()


def write_until_refused():
    while True:
        key = uuid.uuid4().hex
        try:
            s3.put_object(Bucket="finding", Key=key, Body=b"value")
        except botocore.exceptions.ClientError as error:
            return key, error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
        except botocore.exceptions.BotoCoreError:
            return key, None, None


refused = []
for _ in range(60):
    with minio() as server, concurrent.futures.ThreadPoolExecutor(32) as pool:
        for key, status, code in refused:
            if status == 499 and s3.list_objects_v2(Bucket="finding", Prefix=key)["KeyCount"]:
                print(status, code, s3.get_object(Bucket="finding", Key=key)["Body"].read())
                raise SystemExit(0)
        writers = [pool.submit(write_until_refused) for _ in range(32)]
        time.sleep(1)
        server.terminate()
        refused = [writer.result() for writer in writers]
raise SystemExit("no object was stored with status 499")
PYTHON
