import pathlib
import tempfile
import unittest

from manifest_checks import images

from .renderings import ROOT, change, problems, rendered
from .test_programs import SOURCES


class ImageTests(unittest.TestCase):
    def found(self, page: str = "", old: str = "", new: str = "") -> str:
        """Returns the problems with this README, after one edit to the Dockerfile."""
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / "cluster").symlink_to(ROOT / "cluster")
            (root / "README.md").write_text(page, encoding="utf-8")
            text = (ROOT / "Dockerfile").read_text(encoding="utf-8")
            self.assertIn(old, text)
            (root / "Dockerfile").write_text(text.replace(old, new), encoding="utf-8")
            return "\n".join(images.problems(root, SOURCES))

    def test_every_image_is_ours_or_upstream(self):
        self.assertEqual(self.found("  image: docker.io/library/redis:8.8"), "")
        for line in ("  image: quay.io/minio/minio:1", '[{"name": "a", "image": "bitnami/redis:8"}]',
                     "- image: localhost/hippocampus/other:dev", "  newName: redis"):
            self.assertRegex(self.found(line), r"^README.md: the Dockerfile does not build \S+, and it is not in")

    def test_every_image_is_used(self):
        self.assertEqual(self.found("", "AS redis-proxy", "AS redis-proxy\nFROM image AS other"),
                         "Dockerfile: no manifest uses the image localhost/hippocampus/other")

    def test_image_variables_are_supported(self):
        self.assertRegex(self.found("", "AS redis-proxy", "AS redis-proxy\nENV PORT=1"),
                         "stage redis-proxy: the program does not support the variable PORT")

    def test_a_server_has_the_port_that_it_listens_on(self):
        objects = change(rendered("http-kvs/overlays/dev"), "Deployment/http-kvs",
                         "spec.template.spec.containers.0.ports.0.containerPort", 8000)
        self.assertRegex(" ".join(problems(objects)), "ADDRESS is 0.0.0.0:8080, but that port is not declared")

    def test_a_sidecar_does_not_listen_on_an_ephemeral_port(self):
        for path, value, address in (
            ("env.0.value", "127.0.0.1:59222", "127.0.0.1:59222"),
            ("args", ["--address=127.0.0.1:32768"], "127.0.0.1:32768"),
            # Without a setting, the image's applies.
            ("env", [], "0.0.0.0:59222"),
        ):
            with self.subTest(path):
                objects = change(rendered("cortex-api/overlays/dev"), "Deployment/cortex-api",
                                 f"spec.template.spec.initContainers.1.{path}", value)
                self.assertIn(f"ADDRESS is {address}, but an outgoing connection can take that port", " ".join(problems(objects)))


if __name__ == "__main__":
    unittest.main()
