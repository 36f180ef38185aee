"""Publishes a signed release to a real registry, and verifies it as the documentation says."""

import hashlib
import os
import pathlib
import re
import shutil
import sys
import tarfile
import tempfile
import unittest

from test_images import VERSION, registry, run
from testbed import PROGRAMS, ROOT

sys.path.append(str(ROOT / "Tests/Documents"))
from pages import commands, run_shell

ARCHITECTURE = run("dpkg", "--print-architecture").stdout.strip()
PAGE = "\n".join(command.text for command in commands("docs/how-to/verify.md")).replace("amd64", ARCHITECTURE)


def output(*command, **variables):
    result = run(*command, timeout=1800, **variables)
    assert result.returncode == 0, f"{command}: {result.stderr}"
    return result.stdout


class ReleaseTests(unittest.TestCase):
    # soak_release.py releases all products.
    products = ("exporter-merger",)

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.registry, cls.files = f"{cls.enterClassContext(registry())}/team", cls.folder / "files"
        output("cosign", "generate-key-pair", "--output-key-prefix", cls.folder / "cosign", COSIGN_PASSWORD="")
        cls.commit = output("git", "rev-parse", "HEAD").strip()
        output("scripts/release/run", REGISTRY=cls.registry, GIT_TAG=f"v{VERSION}", OUTPUT=str(cls.folder),
               INSECURE="1", COSIGN_KEY=str(cls.folder / "cosign.key"), COSIGN_PASSWORD="",
               MAKEFLAGS="PRODUCTS=" + "\\ ".join(cls.products))
        cls.images = dict(zip(cls.products, (cls.files / "images.txt").read_text().split(), strict=True))

    def verify(self, before="", page=PAGE):
        """Runs the page's commands in a copy of the files, and returns their status and output."""
        with tempfile.TemporaryDirectory() as folder:
            shutil.copytree(self.files, f"{folder}/download")
            shutil.copy(self.folder / "cosign.pub", folder)
            page = page.replace("exactly-one-pod-hook", self.products[0])
            return run_shell(f"set -eu\ncd {folder}/download\n{before}\n{page}", [], {"HOME": folder})

    def assert_refused(self, before, error):
        status, printed = self.verify(before)
        self.assertNotEqual(status, 0)
        self.assertRegex(printed, error)

    def sbom_file(self, name):
        return self.files / f"{name}-{VERSION}-{ARCHITECTURE}.cdx.json"

    def test_the_page_verifies_every_file_and_shows_the_commit_and_the_libraries(self):
        status, printed = self.verify()
        self.assertEqual(status, 0, printed)
        self.assertEqual(set(os.listdir(self.files)) - set(re.findall(r"(?m)^(\S+): OK$", printed)),
                         {"SHA256SUMS", "SHA256SUMS.sigstore.json"})
        self.assertIn(self.commit, printed)
        self.assertRegex(printed, r"\nllhttp \d+\.\d+\.\d+\n")
        self.assertRegex(printed, r"\nboringssl [0-9a-f]{40}\n")

    def test_the_registry_has_the_signed_chart(self):
        chart = f"{self.registry}/charts/hippocampus"
        shown = output("helm", "show", "chart", f"oci://{chart}", f"--version={VERSION}", "--plain-http")
        self.assertIn(f"appVersion: {VERSION}", shown)
        output("cosign", "verify", "--key", self.folder / "cosign.pub", "--insecure-ignore-tlog", f"{chart}:{VERSION}")

    def test_a_changed_file_is_refused(self):
        self.assert_refused("echo >>install.yaml", "install.yaml: FAILED")

    def test_changed_checksums_are_refused(self):
        self.assert_refused("echo >>install.yaml; sha256sum install.yaml >SHA256SUMS", "failed to verify signature")

    def test_another_signer_is_refused(self):
        self.assert_refused("(cd .. && rm cosign.pub && COSIGN_PASSWORD= cosign generate-key-pair)",
                            "failed to verify signature")

    def test_a_changed_image_is_refused(self):
        repository = f"{self.registry}/{self.products[0]}"
        changed = f"{repository}:changed"
        output("crane", "mutate", f"{repository}:{VERSION}-{ARCHITECTURE}", "--user=0", "--tag", changed)
        status, printed = self.verify(page=re.sub(r"(?m)^image=.*", f"image={changed}", PAGE))
        self.assertNotEqual(status, 0)
        self.assertIn("no signatures found", printed)

    def test_the_archive_and_the_images_have_the_tested_programs(self):
        with tarfile.open(self.files / f"hippocampus-{VERSION}-linux-{ARCHITECTURE}.tar.gz") as archive:
            for image, name in [*((name, name) for name in self.products),
                                *((name, "pod-supervisor") for name in self.products if name.endswith("-hook"))]:
                tested = hashlib.sha256((PROGRAMS / name).read_bytes()).hexdigest()
                self.assertEqual(hashlib.sha256(archive.extractfile(name).read()).hexdigest(), tested)
                self.assertIn(tested, output("sh", "-c", 'crane export "$0" | tar -xO "$1" | sha256sum',
                                             self.images[image], name))
                self.assertIn(tested, self.sbom_file(image).read_text())
