"""Starts http-kvs and MinIO for the benchmarks."""

import json
import pathlib
import subprocess

from measured import MeasuredProcess, free_port, install, wait_for_port


def allow_anonymous(bucket: str, action: str, resource: str) -> None:
    """Sets the policy of a bucket on MinIO."""
    # MinIO answers before it has loaded the buckets' policies, and is healthy only afterwards.
    health = bucket.rpartition("/")[0] + "/minio/health/cluster"
    subprocess.run(["curl", "-sf", "--retry", "30", "--retry-delay", "1", "-o", "/dev/null", health], check=True)
    policy = {"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{resource}"}]}
    subprocess.run(
        ["curl", "-sSf", "--retry", "10", "-o", "/dev/null", "-X", "PUT", "--data-binary", "@-",
         "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", "minioadmin:minioadmin",
         "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", bucket + "?policy="], input=json.dumps(policy).encode(), check=True)


class Servers:
    """Starts servers that keep their data and logs in `directory`."""

    def __init__(self, binaries: pathlib.Path, directory: pathlib.Path) -> None:
        self.binaries = binaries
        self.directory = directory

    def server(self, store: object, *options: object, **environment: str) -> tuple[MeasuredProcess, str]:
        """Returns a running http-kvs and its URL."""
        port, monitor = free_port(), free_port()
        server = MeasuredProcess(
            self.binaries / "http-kvs", "--address", f"127.0.0.1:{port}",
            "--monitor-address", f"127.0.0.1:{monitor}", "--store", store, "--lameduck", "0s", *options,
            env=environment, log=self.directory / "http-kvs.log")
        wait_for_port(port, server.process)
        return server, f"http://127.0.0.1:{port}"

    def on_s3(self, s3: MeasuredProcess, port: int, *options: object) -> tuple[MeasuredProcess, str]:
        """Waits for an S3 server, and starts a server that uses it."""
        wait_for_port(port, s3.process)
        return self.server(
            "s3://bucket", *options, S3_ENDPOINT_URL=f"http://127.0.0.1:{port}", AWS_REGION="us-east-1",
            AWS_ACCESS_KEY_ID="minioadmin", AWS_SECRET_ACCESS_KEY="minioadmin")

    def minio(self, *buckets: str) -> tuple[MeasuredProcess, int]:
        """Returns MinIO, with empty buckets named `bucket` and `buckets`, and the port on which it will listen."""
        install("minio")
        port, data = free_port(), self.directory / "minio"
        for bucket in "bucket", *buckets:
            (data / bucket).mkdir(parents=True)
        offline = {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
        return MeasuredProcess("minio", "server", data, "--address", f"127.0.0.1:{port}", env=offline), port
