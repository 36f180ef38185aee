"""OpenTofu, with its default retries, outlasts the lock that a bucket's server error leaves."""

import concurrent.futures
import os

from faulty_bucket import FaultyBucket
from s3_server import MinIO
from servers import ServerTest

CONFIGURATION = """
terraform {
  backend "http" {}
}
resource "terraform_data" "example" { input = uuid() }
"""


class FailingOnce(FaultyBucket):
    """Answers the first write of an object whose name has `part` with status 500."""

    part = None

    def fault_of(self, method, target):
        if method == "PUT" and self.part and self.part in target:
            self.part = None
            return "fail"
        return None


class OpenTofuInABucket(ServerTest):
    def test_one_server_error_costs_neither_the_lock_nor_the_state(self):
        store = self.enterContext(MinIO())

        def apply_through_two_replicas(name, part):
            bucket, project = self.enterContext(FailingOnce(store.port)), self.folder()
            (project / "main.tf").write_text(CONFIGURATION)
            servers = [self.start("--store", f"s3://{store.bucket}", environment=store.environment | changes)
                       for changes in ({"S3_ENDPOINT_URL": bucket.url}, {})]
            bucket.part = part
            for server in servers:
                addresses = {f"TF_HTTP_{kind}ADDRESS": f"{server.url}/{name}" for kind in ("", "LOCK_", "UNLOCK_")}
                for command in ["init", "-reconfigure"], ["apply", "-auto-approve"]:
                    self.run_client("tofu", *command, cwd=project, timeout=120,
                                    env={"PATH": os.environ["PATH"], "HOME": project, **addresses})
            self.assertIsNone(bucket.part)
            self.assertEqual(servers[1].request("GET", f"/{name}").json()["serial"], 2)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(apply_through_two_replicas, ["one/state", "two/state"], ["/one/state", "/.kvslocks/key"]))
