import pathlib
import tempfile
import unittest

from manifest_checks import images

from .renderings import ROOT, change, problems, rendered
from .test_programs import SOURCES


class ImageTests(unittest.TestCase):
    def found(self, names: list, file: str = "", old: str = "", new: str = "") -> str:
        """Returns the problems for manifests with these images, after one edit to a build file."""
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / "cluster").symlink_to(ROOT / "cluster")
            for name in ("docker-bake.hcl", "Dockerfile"):
                text = (ROOT / name).read_text(encoding="utf-8")
                if name == file:
                    self.assertIn(old, text)
                    text = text.replace(old, new)
                (root / name).write_text(text, encoding="utf-8")
            containers = [{"name": name, "image": f"localhost/hippocampus/{name}:main"} for name in names]
            pod = {"kind": "Pod", "spec": {"containers": containers}}
            return "\n".join(images.problems(root, {"any": (True, [pod])}, SOURCES))

    def setUp(self):
        self.all = sorted(images.bake_targets((ROOT / "docker-bake.hcl").read_text(encoding="utf-8")))

    def test_manifests_and_bake_file_name_the_same_images(self):
        self.assertGreater(len(self.all), 5)
        self.assertEqual(self.found(self.all), "")
        self.assertEqual(self.found([*self.all, "other"]),
                         "docker-bake.hcl: does not build other, which manifests use")
        self.assertEqual(self.found(self.all[1:]), f"docker-bake.hcl: no manifest uses the image {self.all[0]}")

    def test_each_image_has_a_stage_with_supported_variables(self):
        self.assertEqual(self.found(self.all, "Dockerfile", "AS redis-proxy", "AS redis"),
                         "Dockerfile: has no stage redis-proxy")
        self.assertRegex(self.found(self.all, "Dockerfile", "AS redis-proxy", "AS redis-proxy\nENV ADDRESS=:1"),
                         "stage redis-proxy: the program does not support the variable ADDRESS")

    def test_image_variables_are_documented(self):
        self.assertRegex(self.found(self.all, "Dockerfile", "0.0.0.0:59222", "0.0.0.0:8080"),
                         "chrome-devtools-protocol-server: sets ADDRESS to 0.0.0.0:8080, and the component's page")

    def test_a_server_has_the_port_that_it_listens_on(self):
        objects = change(rendered("http-kvs/overlays/dev"), "Deployment/http-kvs",
                         "spec.template.spec.containers.0.ports.0.containerPort", 8000)
        self.assertRegex(" ".join(problems(objects)), "ADDRESS is 0.0.0.0:8080, but that port is not declared")


if __name__ == "__main__":
    unittest.main()
