"""MinIO, SeaweedFS and Garage on 127.0.0.1, each with empty storage.

As a program, `s3_server.py minio|seaweedfs|garage PORT` prints a line when it is ready, and serves until it is
killed.
"""

import functools
import itertools
import json
import os
import pathlib
import socket
import subprocess
import sys
import tempfile

import http_client
from local_process import Process
from testbed import TIMEOUT, TOOLS, free_port

# Tests/Support/LocalServers/S3/S3Server.swift has the same credentials.
ACCESS_KEY, SECRET_KEY = "AKIDTEST", "test/secret+key"


class S3Server(Process):
    """A server that has stored a first object. `bucket` is an empty bucket."""

    access_key, secret_key = ACCESS_KEY, SECRET_KEY

    def __init__(self, port=None, access_key=None, secret_key=None):
        self.port = port or free_port()
        self.access_key, self.secret_key = access_key or self.access_key, secret_key or self.secret_key
        self.endpoint = f"http://127.0.0.1:{self.port}"
        # The variables that point http-kvs to this server.
        self.environment = {"S3_ENDPOINT_URL": self.endpoint, "AWS_REGION": "us-east-1",
                            "AWS_ACCESS_KEY_ID": self.access_key, "AWS_SECRET_ACCESS_KEY": self.secret_key}
        self.numbers = itertools.count()
        command, variables = self.command()
        super().__init__(*command, environment={"PATH": os.environ["PATH"], "HOME": ".", **variables})
        self.wait_until(self.configure, "the server is configured")
        self.wait_until(lambda: self.put("first"), "a bucket is created")
        self.wait_until(lambda: self.put("first/object", "value"), "an object is stored")
        self.bucket = self.new_bucket()

    def command(self):
        """Returns the command line and the environment variables of the server."""
        raise NotImplementedError

    def configure(self):
        """Changes the settings that have no flag, and returns whether that succeeded."""
        return True

    def put(self, path, body=""):
        """Creates a bucket or an object, and returns whether that succeeded. Starts faster than boto3."""
        return subprocess.run(
            ["curl", "-sf", "-X", "PUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u",
             f"{self.access_key}:{self.secret_key}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
             "--data-binary", body, f"{self.endpoint}/{path}"],
            stdout=subprocess.DEVNULL, timeout=TIMEOUT, check=False).returncode == 0

    def new_bucket(self, name=None):
        """Creates an empty bucket and returns its name."""
        name = name or f"values-{next(self.numbers)}"
        if not self.put(name):
            raise AssertionError(f"the bucket {name} was not created\n{self.output[-4000:]}")
        return name

    def connect(self, service):
        """Returns a boto3 client for a service of this server."""
        import boto3  # Slow to import, and few tests need it.

        return boto3.client(service, "us-east-1", endpoint_url=self.endpoint,
                            aws_access_key_id=self.access_key, aws_secret_access_key=self.secret_key)

    @functools.cached_property
    def client(self):
        return self.connect("s3")


class MinIO(S3Server):
    def command(self):
        return [TOOLS / "minio", "server", f"--address=127.0.0.1:{self.port}", "--certs-dir=certs", "data"], {
            "MINIO_ROOT_USER": self.access_key, "MINIO_ROOT_PASSWORD": self.secret_key,
            "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "MINIO_SCANNER_SPEED": "slowest"}

    def restricted_environment(self, actions, objects="*"):
        """Like `environment`, with credentials that may list, and perform `actions` on `objects`."""
        policy = {"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::*"]},
            {"Effect": "Allow", "Action": actions, "Resource": [f"arn:aws:s3:::{objects}"]}]}
        session = self.connect("sts").assume_role(
            RoleArn="arn:aws:iam::0:role/test", RoleSessionName="test", Policy=json.dumps(policy))["Credentials"]
        return self.environment | {
            "AWS_ACCESS_KEY_ID": session["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": session["SecretAccessKey"],
            "AWS_SESSION_TOKEN": session["SessionToken"]}

    def read_only_environment(self):
        return self.restricted_environment(["s3:GetObject"])


class SeaweedFS(S3Server):
    @staticmethod
    def has_socket(port):
        """Whether a SeaweedFS in any network namespace uses this port's Unix socket, which is in /tmp."""
        for path in pathlib.Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
            with socket.socket(socket.AF_UNIX) as client:
                if client.connect_ex(str(path)) == 0:
                    return True
        return False

    def read_only_environment(self):
        return self.environment | {"AWS_ACCESS_KEY_ID": "reader"}

    def command(self):
        self.identities = tempfile.NamedTemporaryFile("w", buffering=1)
        print(json.dumps({"identities": [
            {"name": name, "actions": actions, "credentials": [{"accessKey": name, "secretKey": self.secret_key}]}
            for name, actions in ((self.access_key, ["Admin"]), ("reader", ["Read", "List"]))]}),
            file=self.identities)
        others = (port for port in iter(free_port, None) if port != self.port and not self.has_socket(port))
        self.ports = {name: next(others) for name in (
            "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port",
            "filer.port.grpc", "s3.port.grpc")}
        return [TOOLS / "weed", "-logtostderr=true", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                "-master.telemetry=false", "-master.volumeSizeLimitMB=1024", "-volume.max=100",
                "-volume.minFreeSpace=64MiB", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
                "-s3", f"-s3.port={self.port}", "-s3.port.iceberg=0", f"-s3.config={self.identities.name}",
                *(f"-{name}={port}" for name, port in self.ports.items())], {}

    def configure(self):
        # By default, the first write to each bucket creates seven volumes. After this first write, the
        # master accepts no other for about 20 s.
        settings = {"locations": [{"locationPrefix": "/buckets/", "collection": "shared"}]}
        url = f"http://127.0.0.1:{self.ports['filer.port']}/etc/seaweedfs/filer.conf"
        return http_client.request("PUT", url, json.dumps(settings), {"Content-Type": "text/plain"}).status == 201


class Garage(S3Server):
    # Garage accepts only credentials of this form.
    access_key, secret_key = "GK" + "0" * 24, "0" * 64

    def buckets(self):
        """Returns the name of each bucket by its ID."""
        return {bucket["id"]: bucket["localAliases"][0]["alias"]
                for bucket in json.loads(self.administer("json-api", "ListBuckets"))}

    def read_only_environment(self):
        key = "GK" + "1" * 24
        if key not in self.administer("key", "list"):
            self.administer("key", "import", "--yes", key, self.secret_key)
        # A bucket's name is local to the key that created it.
        for bucket, name in self.buckets().items():
            self.administer("bucket", "allow", "--read", "--key", key, bucket)
            self.administer("bucket", "alias", "--local", key, bucket, name)
        return self.environment | {"AWS_ACCESS_KEY_ID": key}

    def command(self):
        self.settings = tempfile.NamedTemporaryFile("w", buffering=1)
        rpc_port = next(port for port in iter(free_port, None) if port != self.port)
        print(f"""
            metadata_dir = "meta"
            data_dir = "data"
            replication_factor = 1
            rpc_bind_addr = "127.0.0.1:{rpc_port}"
            rpc_public_addr = "127.0.0.1:{rpc_port}"
            rpc_secret = "{'0' * 64}"
            s3_api = {{ s3_region = "us-east-1", api_bind_addr = "127.0.0.1:{self.port}" }}""", file=self.settings)
        return [TOOLS / "garage", "-c", self.settings.name, "server"], {"RUST_LOG": "warn"}

    def administer(self, *arguments):
        return subprocess.run([TOOLS / "garage", "-c", self.settings.name, *arguments], cwd=self.directory,
                              capture_output=True, text=True, timeout=TIMEOUT, check=True).stdout

    def configure(self):
        try:
            self.administer("status")
        except subprocess.CalledProcessError:
            return False
        self.administer("layout", "assign", "--zone=local", "--capacity=1G", self.administer("node", "id", "-q")[:16])
        self.administer("layout", "apply", "--version=1")
        self.administer("key", "import", "--yes", self.access_key, self.secret_key)
        self.administer("key", "allow", "--create-bucket", self.access_key)
        return True


if __name__ == "__main__":
    server = {"minio": MinIO, "seaweedfs": SeaweedFS, "garage": Garage}[sys.argv[1]](int(sys.argv[2]))
    print("the server accepts requests", flush=True)
    sys.exit(f"the server exited with status {server.process.wait()}\n{server.output[-4000:]}")
