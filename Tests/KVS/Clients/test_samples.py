"""What earlier revisions have stored opens whole. The samples are described in ../Samples/README.md."""

import base64
import hashlib
import json
import pathlib
import shutil

from servers import ServerTest
from standard_bucket import Object, StandardBucket
from testbed import eventually

SAMPLES = pathlib.Path(__file__).resolve().parents[1] / "Samples"


class Samples(ServerTest):
    def check(self, server, sample):
        expected = json.loads((SAMPLES / sample / "expected.json").read_text())
        listing = server.request("GET", "/?prefix=").json()["keys"]
        self.assertEqual({entry["key"]: entry["etag"] for entry in listing},
                         {key: value["headers"]["etag"] for key, value in expected.items()})
        for key, value in expected.items():
            response = server.request("GET", value["path"])
            self.assertEqual((response.status, hashlib.sha256(response.body).hexdigest()), (200, value["sha256"]), key)
            self.assertEqual({name: response.headers[name] for name in value["headers"]}, value["headers"], key)
            self.assertEqual("x-kvs-ttl" in response.headers, key == "expiring")
        self.assertEqual(server.request("GET", "/blocks", headers={"Range": "bytes=65535-65536"}).body,
                         server.request("GET", "/blocks").body[65535:65537])
        self.assertEqual(server.status("GET", "/expired"), 404)
        refusal = server.request("PUT", "/state", b"other")
        self.assertEqual((refusal.status, refusal.json()["ID"]), (423, "held"))

    def copy(self, sample):
        return shutil.copytree(SAMPLES / sample / "store", self.folder() / "store")

    def test_a_directory_of_format_1_opens_before_and_after_its_migration(self):
        store = self.copy("directory-25bd1ae3")

        def formats():
            return {path.read_bytes()[4] for path in store.glob("values/**/*=")}

        # This directory is not scanned, like a current one into which old values have been restored.
        (store / "expiring").unlink()
        (store / "format").write_text("2\n")
        server = self.start("--store", store)
        self.check(server, "directory-25bd1ae3")
        self.assertEqual(formats(), {1})
        server.stop()
        (store / "format").unlink()
        server = self.start("--store", store)
        eventually((store / "format").exists, "the migration has ended")
        self.assertEqual(formats(), {2})
        self.check(server, "directory-25bd1ae3")

    def test_a_directory_of_format_2_opens(self):
        self.check(self.start("--store", self.copy("directory-e14582fc")), "directory-e14582fc")

    def test_a_bucket_opens(self):
        store = self.enterContext(StandardBucket())
        for name, found in json.loads((SAMPLES / "bucket-e14582fc/objects.json").read_text()).items():
            store.objects[name] = Object(base64.b64decode(found["body"]), found["headers"])
        self.check(self.start("--store", "s3://bucket", environment=store.environment), "bucket-e14582fc")
