"""http-kvs as a WebDAV server, with rclone, restic and the litmus test suite."""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from s3_server import MinIO
from servers import ServerTest, basic
from testbed import TIMEOUT, size

# These need a directory that exists although it is empty, or one that must be created before use.
LITMUS_EXCEPTIONS = {"put_no_parent", "delete_fragment", "mkcol_again", "delete_coll", "mkcol_no_parent",
                     "copy_nodestcoll", "copy_coll", "move_coll"}


def tree(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class OnEveryStore:
    def setUp(self):
        self.server = self.start_with_tokens(*self.store_options(), environment=self.environment)
        self.variables = {
            "PATH": os.environ["PATH"], "HOME": str(self.folder()), "RCLONE_CONFIG": "/dev/null", "RCLONE_RETRIES": "1",
            "RCLONE_LOW_LEVEL_RETRIES": "1", "RCLONE_WEBDAV_PACER_MIN_SLEEP": "0s", "RCLONE_CONFIG_KVS_TYPE": "webdav",
            "RCLONE_CONFIG_KVS_VENDOR": "rclone", "RCLONE_CONFIG_KVS_URL": self.server.url,
            "RCLONE_CONFIG_KVS_BEARER_TOKEN": "team"}

    def rclone(self, *arguments, status=0):
        return self.run_client("rclone", *arguments, status=status, env=self.variables)

    def put(self, values):
        for key, value in values.items():
            self.assertEqual(self.server.status("PUT", f"/{key}", value, basic("owner")), 200)

    def values(self):
        return {key: self.server.request("GET", f"/{key}", headers=basic("owner")).body
                for key in self.server.keys(headers=basic("owner"))}

    def transfer(self, method, source, destination, token="owner", **headers):
        return self.server.status(method, source, headers=basic(token) | {"Destination": destination} | headers)

    def test_rclone_sync_from_a_missing_directory_keeps_the_local_files(self):
        self.put({"team/typical/a": b"a"})
        local = self.folder()
        (local / "precious").write_bytes(b"data")
        for source in ("team/typ", "team/typo/", "team/typical/missing"):
            self.assertIn("directory not found", self.rclone("sync", f"kvs:{source}", local, status=3))
        self.assertEqual(tree(local), {"precious": b"data"})

    def test_rclone_syncs_moves_and_purges(self):
        self.put({"team/site/old/stale": b"stale", "team/site-2": b"other", "team/target": b"old"})
        local, copy = self.folder(), self.folder()
        (local / "sub").mkdir()
        (local / "a").write_bytes(b"a")
        (local / "sub/b c").write_bytes(b"b")
        self.rclone("sync", local, "kvs:team/site")
        self.rclone("moveto", "kvs:team/site", "kvs:team/moved")
        self.rclone("sync", "kvs:team/moved", copy)
        self.assertEqual(tree(copy), tree(local))
        self.rclone("copyto", "kvs:team/moved/a", "kvs:team/copied")
        self.rclone("moveto", "kvs:team/moved/sub/b c", "kvs:team/target")
        self.rclone("purge", "kvs:team/moved")
        self.assertEqual(self.values(), {"team/copied": b"a", "team/site-2": b"other", "team/target": b"b"})

    def test_rclone_moves_a_changed_file_of_the_same_size(self):
        local = self.folder()
        for content, time in (b"old", 1_000_000_000), (b"new", 1_100_000_000):
            (local / "a").write_bytes(content)
            os.utime(local / "a", (time, time))
            self.rclone("move", local, "kvs:team/files")
        self.rclone("moveto", "kvs:team/files", "kvs:team/moved")
        self.rclone("copy", "kvs:team/moved", local)
        self.assertEqual((tree(local), (local / "a").stat().st_mtime), ({"a": b"new"}, 1_100_000_000))

    def test_the_time_of_a_file_is_not_a_validator(self):
        self.server.request("PUT", "/key", b"new", basic("owner") | {"X-OC-Mtime": "1000000000"})
        since = {"If-Modified-Since": "Wed, 01 Jan 2020 00:00:00 GMT"}
        self.assertEqual(self.server.request("GET", "/key", headers=basic("owner") | since).body, b"new")

    def test_crossing_moves_keep_a_value(self):
        with ThreadPoolExecutor(2) as pool:
            for _ in range(size(5, 100)):
                self.put({"x": b"same", "y": b"same"})
                list(pool.map(self.transfer, ["MOVE"] * 2, ["/x", "/y"], ["/y", "/x"]))
                self.assertIn(b"same", self.values().values())

    def test_a_repeated_move_completes_a_directory_and_keeps_the_metadata(self):
        self.put({"to/earlier": b"kept", "to/a": b"old"})
        self.server.request("PUT", "/from/a", b"new", basic("owner") | {"Content-Type": "text/css", "x-kvs-ttl": "999"})
        self.assertEqual(self.transfer("MOVE", "/from", "/to/"), 204)
        self.assertEqual(self.values(), {"to/a": b"new", "to/earlier": b"kept"})
        headers = self.server.request("HEAD", "/to/a", headers=basic("owner")).headers
        self.assertEqual(headers["Content-Type"], "text/css")
        self.assertGreater(int(headers["x-kvs-ttl"]), 0)

    def test_a_refused_request_changes_nothing(self):
        values = {"other": b"0", "team/a/1": b"1", "team/a/2": b"2", "team/a/3": b"3", "team/b": b"4",
                  "team/locked/1": b"5", "team/locked/2": b"6", "team/locked/state": b"7"}
        self.put(values)
        self.assertEqual(self.server.status("LOCK", "/team/locked/state", b'{"ID": "1"}', basic("owner")), 200)
        for status, method, source, destination, options in (
            (404, "MOVE", "/missing", "/team/b", {}), (404, "MOVE", "/team/b/", "/other", {}),
            (403, "MOVE", "/team/b", "/team/b", {}), (403, "MOVE", "/team/a/", "/team/a/x/", {}),
            (403, "MOVE", "/team/a/", "/team/", {}), (409, "MOVE", "/other", "/team/a", {}),
            (400, "MOVE", "/team/a/", "/", {}), (400, "MOVE", "/", "/x/", {}), (400, "COPY", "/other", "/healthz", {}),
            (400, "COPY", "/other", "/.kvslocks/x", {}), (400, "MOVE", "/team/a/", "/" + "x/" * 512, {}),
            (400, "MOVE", "/team/a/", "/x/", {"Depth": "0"}), (502, "MOVE", "/other", "http://example.com/x", {}),
            (412, "MOVE", "/other", "/team/b", {"Overwrite": "F"}), (412, "MOVE", "/other", "/x", {"If-Match": '"0"'}),
            (423, "MOVE", "/team/locked/", "/x/", {}), (400, "MOVE", "/other", "/healthz/", {}),
            (423, "COPY", "/other", "/team/locked/state", {}), (403, "COPY", "/other", "/team/x", {"token": "team"}),
            (403, "MOVE", "/team/b", "/other", {"token": "team"}), (403, "COPY", "/team/a/", "/x/", {"token": "team"}),
            (403, "MOVE", "/team/b", "/x", {"token": "reader"}),
            (403, "MOVE", "/team/a/", "/team/x/", {"token": "builder"}),
        ):
            self.assertEqual(self.transfer(method, source, destination, **options), status, (method, source, destination))
        for status, path, token in (
            (400, "/", "owner"), (400, "/?prefix=", "owner"), (423, "/team/", "owner"), (404, "/team/a", "owner"),
            (404, "/missing/", "owner"), (403, "/team/a/", "builder"), (403, "/team/a/", "reader"),
        ):
            self.assertEqual(self.server.status("DELETE", path, headers=basic(token)), status, path)
        self.assertEqual(self.values(), values)

    def test_litmus(self):
        output = subprocess.run(
            ["litmus", "--keep-going", self.server.url, "ci", "owner"], cwd=self.folder(), capture_output=True,
            env=os.environ | {"TESTS": "basic copymove http"}, text=True, timeout=TIMEOUT, check=True).stdout
        self.assertEqual(re.findall(r"summary for `(\w+)'", output), ["basic", "copymove", "http"])
        self.assertEqual(set(re.findall(r"(\w+)\.+ (?:FAIL|SKIPPED)", output)), LITMUS_EXCEPTIONS, output)


class InFiles(OnEveryStore, ServerTest):
    environment = None

    def store_options(self):
        self.store = self.folder()
        return "--store", self.store

    def test_a_name_that_is_a_value_and_a_directory_is_not_deleted(self):
        self.put({"a/": b"value", "a/b": b"child", "marked/": b"", "marked/b": b"child"})
        self.assertEqual([self.server.status("DELETE", path, headers=basic("owner")) for path in ("/a/", "/marked/")],
                         [409, 200])
        self.assertEqual(self.server.status("DELETE", "/a/", headers=basic("owner") | {"If-Match": "*"}), 200)
        self.assertEqual(self.values(), {"a/b": b"child"})

    def test_rclone_keeps_its_copy_of_a_damaged_value_and_can_repair_or_delete_it(self):
        values, local = {"a": b"first", "b": b"second", "c": b"third"}, self.folder()
        self.put({f"team/docs/{name}": value for name, value in values.items()})
        self.rclone("sync", "kvs:team/docs", local)
        os.truncate(self.store / "values/team/docs/b=", 70)
        self.assertIn("the value is corrupt", self.rclone("sync", "kvs:team/docs", local, status=1))
        self.assertEqual(tree(local), values)
        self.rclone("sync", local, "kvs:team/docs")
        self.assertEqual(self.values()["team/docs/b"], b"second")
        os.truncate(self.store / "values/team/docs/b=", 0)
        self.rclone("deletefile", "kvs:team/docs/b")
        self.assertEqual(list(self.values()), ["team/docs/a", "team/docs/c"])

    def test_restic_backs_up_prunes_and_restores(self):
        local, restored = self.folder(), self.folder()
        variables = self.variables | {"RESTIC_REPOSITORY": "rclone:kvs:team/backup", "RESTIC_PASSWORD": "password"}

        def restic(*arguments):
            self.run_client("restic", "--no-cache", *arguments, env=variables, cwd=local)

        restic("init")
        for _ in range(2):
            (local / "file").write_bytes(os.urandom(1 << 20))
            restic("backup", ".")
        restic("forget", "--keep-last", "1", "--prune")
        restic("check", "--read-data")
        restic("restore", "latest", "--target", restored)
        self.assertEqual(tree(restored), tree(local))


class InMinIO(OnEveryStore, ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(MinIO())
        cls.environment = cls.store.environment

    def store_options(self):
        return "--store", f"s3://{self.store.new_bucket()}", "--cache-dir", self.folder()
