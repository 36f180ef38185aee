"""Release 0.1.0 reads what this revision writes, as after a rollback."""

import os
import pathlib
import subprocess

from servers import ServerTest
from standard_bucket import StandardBucket
from test_locks import info
from testbed import ROOT, eventually

VALUES = {
    "/empty": (b"", {}),
    "/dir/text": (b"text", {"Content-Type": "text/css"}),
    "/expiring": (b"value", {"x-kvs-ttl": "3600"}),
    "/v8/artifacts/signed": (b"artifact", {"x-artifact-tag": "T3J5+/w="}),
    "/large": (bytes(range(251)) * 40_000, {}),
}


def released_program():
    """Builds it once from the git history, unless RELEASED_PROGRAMS names a folder that has it."""
    if folder := os.environ.get("RELEASED_PROGRAMS"):
        return pathlib.Path(folder, "http-kvs")
    checkout = subprocess.check_output([ROOT / "scripts/build/revision", "http-kvs"], text=True).strip()
    return pathlib.Path(checkout, ".build/unoptimised/http-kvs")


class Rollback(ServerTest):
    def check(self, store, is_settled=lambda: True, **settings):
        new = self.start("--store", store, **settings)
        etags = {path: new.request("PUT", path, *value).headers["ETag"] for path, value in VALUES.items()}
        self.assertEqual(new.status("LOCK", "/state", info("held")), 200)
        eventually(is_settled, "the store has its version")
        new.stop()
        old = self.start("--store", store, program=released_program(), **settings)
        self.assertEqual(old.keys(), sorted(path[1:] for path in VALUES))
        for path, (value, _) in VALUES.items():
            response = old.request("GET", path)
            self.assertEqual((response.status, response.headers["ETag"], response.body == value), (200, etags[path], True), path)
        self.assertEqual(old.request("HEAD", "/dir/text").headers["Content-Type"], "text/css")
        self.assertIn("x-kvs-ttl", old.request("HEAD", "/expiring").headers)
        self.assertEqual([old.status("PUT", "/state", b"{}"), old.status("UNLOCK", "/state", info("held"))], [423, 200])

    def test_a_directory(self):
        store = self.folder()
        self.check(store, (store / "format").exists)

    def test_a_bucket(self):
        self.check("s3://bucket", environment=self.enterContext(StandardBucket()).environment)
