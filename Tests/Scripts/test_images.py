"""scripts/release/images against a real registry, and the checks that precede a release."""

import contextlib
import json
import os
import subprocess
import tempfile
import unittest

from http_client import get
from local_process import Process
from testbed import PROGRAMS, ROOT, TIMEOUT, free_port

VERSION = (ROOT / "VERSION").read_text().strip()
CRANE = ROOT / ".build/tools/crane"
SETTINGS = dict.fromkeys(("REGISTRY", "TAG", "PUSH", "INSECURE", "PLATFORM", "COSIGN_KEY", "ACTIONS_ID_TOKEN_REQUEST_URL"),
                         "") | {"PROGRAMS": str(PROGRAMS)}


def run(*command, timeout=TIMEOUT, **variables):
    return subprocess.run(command, env=os.environ | SETTINGS | variables, cwd=ROOT, capture_output=True, text=True,
                          timeout=timeout)


@contextlib.contextmanager
def registry():
    """Runs a registry, and yields its address."""
    with tempfile.TemporaryDirectory() as folder:
        port = free_port()
        with open(f"{folder}/config.yaml", "w") as file:
            json.dump({"version": "0.1", "storage": {"filesystem": {"rootdirectory": folder}},
                       "http": {"addr": f"127.0.0.1:{port}"}}, file)
        with Process("docker-registry", "serve", file.name) as server:
            server.wait_until(lambda: get(f"http://127.0.0.1:{port}/v2/").status == 200, "the registry responds")
            yield f"127.0.0.1:{port}"


class ImageTests(unittest.TestCase):
    def output(self, *command, **variables):
        result = run(*command, **variables)
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout.strip()

    def test_a_pushed_image_runs_and_is_reproducible(self):
        address, name = self.enterContext(registry()), "exporter-merger"
        line = self.output("scripts/release/images", name, REGISTRY=f"{address}/team:one", PUSH="1")
        self.assertRegex(line, rf"^{name} {address}/team/{name}:one@sha256:\w{{64}}$")
        self.assertEqual(self.output("scripts/release/images", name, REGISTRY=f"{address}/team", TAG="two", PUSH="1"),
                         line.replace(":one@", ":two@"))

        reference = line.split()[1]
        configuration = json.loads(self.output(CRANE, "config", reference))["config"]
        self.assertEqual(configuration["User"], "65532:65532")
        root = self.enterContext(tempfile.TemporaryDirectory())
        self.output("sh", "-c", '"$0" export "$1" | tar -x --no-same-owner -C "$2"', CRANE, reference, root)
        in_image = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", f"--root={root}"]
        self.assertEqual(self.output(*in_image, *configuration["Entrypoint"], "--version"), VERSION)
        for path in ("etc/ssl/certs/ca-certificates.crt", "usr/share/doc/libc6/copyright", "var/lib/dpkg/status"):
            self.assertGreater(os.path.getsize(f"{root}/{path}"), 0)

    def test_valid_registries(self):
        for value in ("ghcr.io/me/hooks", "ghcr.io/me/:1.2", "localhost:5000", "registry:5000/a_b:v1"):
            self.output("scripts/release/images", "--check", REGISTRY=value, PUSH="1")

    def test_a_bad_setting_gives_one_error(self):
        for command, variables, error in (
            ("images", {"REGISTRY": "me/hooks"}, "REGISTRY is 'me/hooks'"),
            ("images", {"REGISTRY": "https://ghcr.io/me"}, "REGISTRY is"),
            ("images", {"REGISTRY": "ghcr.io/Me"}, "lower case"),
            ("images", {"REGISTRY": "ghcr.io/me:1", "TAG": "2"}, "set only one"),
            ("images", {"TAG": "a/b"}, "TAG is 'a/b'"),
            ("images", {"PUSH": "yes"}, "it must be 1 or 0"),
            ("images", {"PUSH": "1"}, "set REGISTRY"),
            ("images", {"PLATFORM": "arm"}, "linux/arm64"),
            ("images kvs", {}, "there is no image kvs"),
            ("images http-kvs", {"PROGRAMS": "nowhere"}, "nowhere/http-kvs does not exist"),
            ("run", {"GIT_TAG": "v0.0.0"}, f"needs the tag v{VERSION}"),
            ("run", {"GIT_TAG": f"v{VERSION}"}, "set REGISTRY"),
            ("run", {"GIT_TAG": f"v{VERSION}", "REGISTRY": "ghcr.io/me"}, "set COSIGN_KEY"),
        ):
            with self.subTest(command=command, variables=variables):
                result = run(*f"scripts/release/{command}".split(), **variables)
                self.assertEqual((result.returncode, result.stdout), (1, ""))
                self.assertRegex(result.stderr, rf"\Aerror: .*{error}.*\n\Z")
