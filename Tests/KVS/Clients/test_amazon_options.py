"""What users of Amazon S3 need, tested on MinIO with TLS and a KMS key. Amazon S3 itself cannot run here."""

import base64
import ssl
import subprocess

from fault_proxy import FaultProxy, read_connect
from s3_server import MinIO
from servers import ServerTest


class EncryptingMinIO(MinIO):
    def command(self):
        command, variables = super().command()
        return command, variables | {"MINIO_KMS_SECRET_KEY": "values:" + base64.b64encode(bytes(32)).decode()}


class Buckets(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(EncryptingMinIO())

    def test_every_object_is_sent_with_the_encryption_header_that_a_policy_requires(self):
        for options, encryption in (["--s3-encryption", "AES256"], "AES256"), (["--s3-kms-key-id", "values"], "aws:kms"):
            bucket = self.store.new_bucket()
            server = self.start("--store", f"s3://{bucket}", *options, environment=self.store.environment)
            for key, value in ("small", b"value"), ("large", bytes(9 << 20)):
                self.assertEqual(server.status("PUT", f"/{key}", value, {"x-kvs-ttl": "999"}), 200)
                self.assertEqual(server.request("GET", f"/{key}").body, value)
            names = [entry["Key"] for entry in self.store.client.list_objects_v2(Bucket=bucket)["Contents"]]
            self.assertEqual(len(names), 4, "each value has a record of its expiry")
            for name in names:
                self.assertEqual(self.store.client.head_object(Bucket=bucket, Key=name)["ServerSideEncryption"], encryption)

    def test_a_bucket_with_a_default_retention_accepts_writes(self):
        self.store.client.create_bucket(Bucket="retained", ObjectLockEnabledForBucket=True)
        self.store.client.put_object_lock_configuration(Bucket="retained", ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
        server = self.start("--store", "s3://retained", environment=self.store.environment)
        for value in b"first", bytes(9 << 20):
            self.assertEqual(server.status("PUT", "/key", value), 200)
            self.assertEqual(server.request("GET", "/key").body, value)

    def test_locks_leave_no_versions_in_a_versioned_bucket(self):
        bucket = self.store.new_bucket()
        self.store.client.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        server = self.start("--store", f"s3://{bucket}", environment=self.store.environment)
        self.assertEqual([server.status(method, "/key", b"") for method in ("PUT", "PUT", "DELETE", "PUT")], [200] * 4)
        versions = self.store.client.list_object_versions(Bucket=bucket, Prefix=".http-kvs/")
        self.assertEqual(versions.get("Versions", []) + versions.get("DeleteMarkers", []), [])

    def test_the_endpoint_and_the_proxy_come_from_the_standard_variables(self):
        certificate = self.folder() / "certificate.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=s3.test", "-addext", "subjectAltName=DNS:s3.test", "-keyout", certificate,
                        "-out", certificate], capture_output=True, check=True)
        tls, tunnels = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), set()
        tls.load_cert_chain(certificate)

        def tunnel(client):
            tunnels.add(read_connect(client))
            return self.store.port

        proxy = self.enterContext(FaultProxy(tunnel, tls=tls))
        environment = self.store.environment | {
            "S3_ENDPOINT_URL": "", "AWS_ENDPOINT_URL": "https://other.test", "AWS_ENDPOINT_URL_S3": "https://s3.test",
            "AWS_CA_BUNDLE": str(certificate), "HTTPS_PROXY": f"http://127.0.0.1:{proxy.port}"}
        server = self.start("--store", f"s3://{self.store.bucket}", environment=environment)
        self.assertEqual(server.status("PUT", "/key", b"value"), 200)
        self.assertEqual(self.store.client.get_object(Bucket=self.store.bucket, Key="key")["Body"].read(), b"value")
        self.assertEqual(tunnels, {("s3.test", 443)})
