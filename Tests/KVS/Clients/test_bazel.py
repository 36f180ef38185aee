"""http-kvs as Bazel's cache. The requests are those of Bazel 9.0.0 for a build of ten actions; see bazel.py."""

import base64
import hashlib
import itertools
import json
import random
import re

from bazel import RECORDING
from servers import ServerTest
from testbed import PROGRAMS

BUILDS = json.loads(RECORDING.read_text())
VALUES = {request["path"]: base64.b64decode(request["body"]) for request in BUILDS["store"] if "body" in request}
ACTIONS = [path for path in VALUES if "/ac/" in path]


def blob(content, algorithm="sha256"):
    return f"/bazel/cas/{hashlib.new(algorithm, content).hexdigest()}"


def outputs(path):
    """Returns the non-empty blobs that a value names, and those that they name. Digests are stored as text."""
    named = {f"/bazel/cas/{digest.decode()}" for digest in re.findall(rb"\n@([0-9a-f]{64})", VALUES[path])}
    return {found for name in named if VALUES.get(name) for found in {name} | outputs(name)}


class BazelTest(ServerTest):
    def replay(self, server, build):
        for request in BUILDS[build]:
            body = VALUES[request["path"]] if request["method"] == "PUT" else None
            response = server.request(request["method"], request["path"], body)
            self.assertEqual(response.status, request["status"], request["path"])
            if (request["method"], response.status) == ("GET", 200):
                self.assertEqual(response.body, VALUES[request["path"]])


class InADirectory(BazelTest):
    def test_an_action_is_a_miss_without_any_one_of_its_outputs(self):
        server = self.start("--build-cache-prefix", "bazel/")
        self.replay(server, "store")
        # The action that makes a directory has a tree, two files and a message on standard error.
        self.assertEqual(sorted(len(outputs(action)) for action in ACTIONS), [1] * 9 + [4])
        for action in ACTIONS:
            for output in outputs(action):
                self.assertEqual(server.status("DELETE", output), 200)
                self.assertEqual([server.status(method, action) for method in ("GET", "HEAD")], [404, 404])
                self.assertEqual(server.status("PUT", output, VALUES[output]), 200)
                self.assertEqual([server.status(method, action) for method in ("GET", "HEAD")], [200, 200])

    def test_outputs_are_evicted_no_sooner_than_their_actions(self):
        server = self.start("--store", self.folder(), "--max-store-bytes", "4MiB", "--build-cache-prefix", "bazel/")
        self.replay(server, "store")
        for number in range(60):
            if number % 10 == 0:
                self.replay(server, "repeat")
            self.assertEqual(server.status("PUT", f"/bazel/other/{number}", bytes(100_000)), 200)
        self.assertGreater(server.metric("kvs_evictions_total"), 20)
        self.assertEqual({server.status("GET", output) for action in ACTIONS for output in outputs(action)}, {200})

    def test_a_blob_must_have_its_digest(self):
        server = self.start("--build-cache-prefix", "bazel/")
        self.assertEqual(server.status("PUT", "/wrong", b"wrong"), 200)
        for algorithm in "sha1", "sha256", "sha384", "sha512":
            path = blob(b"right", algorithm)
            for body in b"wrong", b"", iter([b"right", b"!"]):
                response = server.request("PUT", path, body)
                self.assertEqual(response.status, 400)
                self.assertIn(f"its {algorithm.upper()} digest", response.text)
            self.assertEqual(server.status("COPY", "/wrong", headers={"Destination": path}), 400)
            self.assertEqual([server.status("GET", path), server.status("PUT", path, b"right")], [404, 200])
        self.assertEqual(server.status("PUT", "/elsewhere" + blob(b"right"), b"wrong"), 200)

    def test_other_tools_may_keep_their_own_formats_and_replace_them(self):
        server = self.start("--build-cache-prefix", "bazel/,gradle/")
        for path in ACTIONS[0], "/gradle/" + "0" * 32:
            for value in b"\xcc\xac\x01ccache", b'{"outputFiles": []}', b"", bytes(100_000), bytes(5 << 20):
                self.assertEqual(server.status("PUT", path, value), 200)
                self.assertTrue(server.request("GET", path).body == value)

    def test_outside_a_prefix_every_value_comes_back_whatever_its_key(self):
        randomness = random.Random(1)
        # Actions whose outputs are missing, and values around the sizes that decide how an action is read.
        values = [VALUES[action] for action in ACTIONS] + [
            first + randomness.randbytes(size - 1)
            for size, first in zip((1, 64 << 10, (64 << 10) + 1, 16 << 20, (16 << 20) + 1, 17 << 20),
                                   itertools.cycle((b"\x1a", b"\x12")), strict=False)]
        # The layouts of restic, Git LFS, Bazel and Gradle, and a neighbour of the prefix.
        directories = "/backup/data/ac/", "/lfs/objects/ac/ac/", "/ac/", "/cas/", "/gradle/", "/bazel-old/ac/"
        for options in [], ["--build-cache-prefix", "bazel/"]:
            server = self.start(*options)
            for directory, value in itertools.product(directories, values):
                path = directory + randomness.randbytes(randomness.choice((20, 32, 48, 64))).hex()
                with self.subTest(options=options, path=path, size=len(value)):
                    self.assertEqual(server.status("PUT", path, value), 200)
                    self.assertTrue(server.request("GET", path).body == value)
                    self.assertEqual(server.request("GET", path, headers={"Range": "bytes=-1"}).body, value[-1:])
                    self.assertEqual(server.status("HEAD", path), 200)
                    self.assertEqual(server.status("PROPFIND", path, headers={"Depth": "0"}), 207)
                    self.assertEqual(server.status("DELETE", path), 200)

    def test_a_prefix_must_be_a_whole_directory(self):
        for prefixes in "bazel", "gradle/,bazel", "bazel/*", "/bazel/":
            output = self.run_client(PROGRAMS / "http-kvs", "--store", "memory:", "--build-cache-prefix", prefixes, status=64)
            self.assertIn("end with a slash", output)

    def test_a_build_cache_cannot_hold_state(self):
        response = self.start("--build-cache-prefix", "bazel/").request("LOCK", "/bazel/state", b'{"ID": "1"}')
        self.assertEqual(response.status, 400)
        self.assertIn("--build-cache-prefix", response.text)
