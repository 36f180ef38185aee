"""Values in a directory that cannot be read: none is hidden, and none of a build cache stays."""

import os
import pathlib
import tempfile

from servers import Server, ServerTest
from test_directories import find
from testbed import PROGRAMS, eventually


def flip(path, offset):
    with open(path, "r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), offset)


def replace(make):
    def damage(path):
        path.unlink()
        make(path)

    return damage


DAMAGES = {
    "link": (replace(lambda path: path.symlink_to("gone")), "corrupt"),
    "fifo": (replace(os.mkfifo), "corrupt"),
    "directory": (replace(os.mkdir), "corrupt"),
    "truncated": (lambda path: os.truncate(path, 70), "corrupt"),
    "empty": (lambda path: os.truncate(path, 0), "corrupt"),
    "header": (lambda path: flip(path, 20), "corrupt"),
    "content": (lambda path: flip(path, 500), "corrupt"),
    "newer": (lambda path: flip(path, 4), "has format 3, which only a newer release"),
}


class Damage(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.store = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.server = cls.enterClassContext(Server("--store", cls.store, "--build-cache-prefix", "gradle/"))

    def put_damaged(self, key, damage, length=1000):
        self.assertEqual(self.server.status("PUT", f"/{key}", bytes(length)), 200)
        damage(self.store / f"values/{key}=")

    def test_a_value_that_cannot_be_read_is_listed_and_can_be_deleted(self):
        server = self.server
        for name, (damage, cause) in DAMAGES.items():
            with self.subTest(name):
                key, directory = f"{name}/b", f"/{name}/"
                self.put_damaged(key, damage)
                self.assertEqual(server.keys(f"{name}/"), [key])
                self.assertEqual([list(find(server, path, "1")) for path in (directory, f"/{key}")],
                                 [[directory, f"/{key}"], [f"/{key}"]])
                for method, path in ("GET", f"/{key}"), ("COPY", f"/{key}"), ("MOVE", f"/{key}"), ("MOVE", directory):
                    response = server.request(method, path, headers={"Destination": "/copy"})
                    self.assertEqual((response.status, cause in response.text), (500, True), (method, response.text))
                self.assertEqual((server.keys("copy"), server.keys(f"{name}/")), ([], [key]))
                for path, headers in (directory, {}), (f"/{key}", {}), (f"/{key}", {"If-Match": "*"}):
                    self.put_damaged(key, damage)
                    self.assertEqual(server.status("DELETE", path, headers=headers), 200)
                    self.assertFalse((self.store / f"values/{name}").exists())

    def test_below_a_build_cache_prefix_it_is_a_miss_from_the_second_read_on(self):
        for name, (damage, _) in DAMAGES.items():
            with self.subTest(name):
                self.put_damaged(f"gradle/{name}", damage)
                first = 500 if name == "content" else 404
                self.assertEqual([self.server.status("GET", f"/gradle/{name}") for _ in range(2)], [first, 404])
                self.assertEqual(self.server.keys("gradle/"), [])

    def test_anything_else_in_the_place_of_a_directory_fails_its_listing(self):
        (self.store / "values/top").mkdir()
        place = self.store / "values/top/sub"
        requests = [("GET", "/?prefix=top/"), ("GET", "/?prefix=top/sub/a/"), ("GET", "/top/sub/key"), ("PROPFIND", "/top/")]
        for make in lambda path: path.symlink_to("unmounted"), lambda path: path.symlink_to("../../format"), \
                pathlib.Path.touch, os.mkfifo:
            make(place)
            statuses = [self.server.status(*request, headers={"Depth": "1"}) for request in requests]
            place.unlink()
            self.assertEqual(statuses, [500] * 4)
        self.server.wait_until(lambda: "values/top/sub is" in self.server.output, "the log names the obstacle")

    def test_a_delete_is_not_acknowledged_while_its_directory_is_away(self):
        self.assertEqual(self.server.status("PUT", "/away/key", b"value"), 200)
        place, elsewhere = self.store / "values/away", self.store / "elsewhere"
        place.rename(elsewhere)
        place.symlink_to("unmounted")
        self.assertGreaterEqual(self.server.status("DELETE", "/away/key"), 500)
        place.unlink()
        elsewhere.rename(place)
        self.assertEqual(self.server.request("GET", "/away/key").body, b"value")

    def test_the_files_that_systems_leave_in_a_directory_fail_no_listing(self):
        self.assertEqual(self.server.status("PUT", "/shared/key", b"value"), 200)
        for name in ".DS_Store", ".nfs000000000001", ".fuse_hidden0001", "._shared", "Thumbs.db", ".gitkeep":
            (self.store / "values/shared" / name).touch()
        self.assertEqual(self.server.keys("shared/"), ["shared/key"])

    def test_a_damaged_lock_keeps_its_key_locked_until_it_is_forced_open(self):
        self.assertEqual(self.server.status("LOCK", "/states/a", b'{"ID": "1"}'), 200)
        for name in "bcd":
            self.assertEqual(self.server.status("PUT", f"/states/{name}", b"value"), 200)
        self.assertEqual(self.server.status("PUT", "/states/a?ID=1", b"value"), 200)
        (record,) = self.store.glob("values/.kvslocks/key-*")
        os.truncate(record, 70)
        self.assertEqual([self.server.status("DELETE", path) for path in ("/states/a", "/states/")], [500, 500])
        self.assertEqual([self.server.status("UNLOCK", "/states/a"), self.server.status("DELETE", "/states/")], [200, 200])

    def test_a_directory_has_a_version_and_a_newer_one_stops_the_start(self):
        eventually(lambda: (self.store / "format").exists(), "the directory has its version")
        self.assertEqual((self.store / "format").read_text(), "2\n")
        newer = self.folder()
        (newer / "format").write_text("3\n")
        output = self.run_client(PROGRAMS / "http-kvs", "--store", newer, status=1)
        self.assertIn("has format 3, which only a newer release", output)
        self.assertEqual(os.listdir(newer), ["format"])

    def test_an_empty_variable_for_the_store_stops_the_start(self):
        for variable in "S3_BUCKET", "STORE":
            folder = self.folder()
            output = self.run_client(PROGRAMS / "http-kvs", status=64, cwd=folder, env={variable: ""})
            self.assertIn(f"{variable} is set and empty", output)
            self.assertEqual(os.listdir(folder), [])
        self.start("--store", self.folder(), environment={"S3_BUCKET": ""})

    def test_an_empty_variable_does_not_stand_for_all_keys(self):
        for variable, options in [("BUILD_CACHE_PREFIX", ["--max-store-bytes", "64MiB"]),
                                  ("ANONYMOUS_READ_PREFIX", ["--allow-anonymous-reads", "--trust-header", "x-user"])]:
            output = self.run_client(PROGRAMS / "http-kvs", *options, status=64, cwd=self.folder(), env={variable: ""})
            self.assertIn(f"{variable} is set and empty", output)

    def test_a_restore_under_a_running_server_hides_no_value(self):
        store = self.folder()
        server = self.start("--store", store)
        self.assertEqual(server.status("PUT", "/a", b"a"), 200)
        (store / "values").rename(store / "old")
        (store / "values").mkdir()
        (store / "old/a=").rename(store / "values/a=")
        requests = [("GET", "/a"), ("GET", "/?prefix="), ("PUT", "/b", b"b")]
        self.assertEqual([server.status(*request) for request in requests], [503] * 3)
        self.assertEqual(self.start("--store", store).keys(""), ["a"])

    def test_a_version_that_cannot_be_read_stops_the_start_and_is_kept(self):
        for make, reason in (lambda path: path.write_text("three"), "is not a number"), (os.mkdir, "cannot read"):
            store = self.folder()
            make(store / "format")
            self.assertIn(reason, self.run_client(PROGRAMS / "http-kvs", "--store", store, status=1))
            self.assertEqual(os.listdir(store), ["format"])
