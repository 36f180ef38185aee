"""Files, kustomizations and folders."""

import os
import pathlib
import re
import tempfile
import textwrap
import unittest

from manifest_checks import documents, layout, render, rules

from .renderings import MANIFESTS, ROOT, problems, render_sibling, rendered

KUSTOMIZATION = "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n"


class FileTests(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def renderer(self, **files: str) -> render.Renderer:
        """Returns a renderer for a folder with these files. `a__b` stands for a/b.yaml."""
        for name, text in files.items():
            path = self.folder / f"{name.replace('__', '/')}.yaml"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        return render.Renderer({path: documents.load(path) for path in sorted(self.folder.rglob("*.yaml"))})

    def test_deprecated_fields_are_found(self):
        for field in render.DEPRECATED:
            with self.subTest(field):
                found = self.renderer(kustomization=f"{KUSTOMIZATION}{field}: []\n").file_problems()
                self.assertRegex(" ".join(found), f"{field} is deprecated")

    def test_a_kustomization_and_its_files_agree(self):
        found = " ".join(self.renderer(
            kustomization=f"{KUSTOMIZATION}resources:\n  - missing.yaml\n", forgotten="a: 1\n").file_problems())
        self.assertRegex(found, "missing.yaml does not exist")
        self.assertRegex(found, "forgotten.yaml: not referenced by its kustomization")

    def test_a_file_is_named_after_its_kind(self):
        renderer = self.renderer(kustomization=f"{KUSTOMIZATION}resources:\n  - budget.yaml\n",
                                 budget="kind: PodDisruptionBudget\n")
        self.assertRegex(layout.name_problems(renderer.kustomizations, renderer.parsed)[0],
                         "belong in pod_disruption_budget.yaml")

    def test_keys_are_ordered_and_unique(self):
        self.assertRegex(rules.key_order({"kind": "Service", "apiVersion": "v1"})[0], "apiVersion, kind")
        pod = {"apiVersion": "v1", "kind": "Pod", "spec": {
            "volumes": [], "containers": [{"image": "a", "name": "b"}]}}
        self.assertEqual(len(rules.key_order(pod)), 2)
        with self.assertRaisesRegex(documents.ParseError, "line 2: 'a' is a duplicate key"):
            documents.parse("a: 1\na: 2\n")

    def test_a_component_has_a_base_and_an_overlay(self):
        self.renderer(one__base__kustomization=KUSTOMIZATION)
        self.assertEqual([text.partition(": ")[2] for text in layout.problems(self.folder)],
                         ["overlays/dev has no kustomization.yaml"])

    def test_a_base_has_no_environment_specific_objects(self):
        objects = [item for item in rendered("http-kvs/overlays/dev")
                   if item["kind"] in ("Namespace", "NetworkPolicy", "Sidecar")]
        found = problems(objects, "cluster/manifests/http-kvs/base")
        self.assertEqual(sum("belongs in overlays" in text for text in found), len(objects))


class DocumentedOverlayTests(unittest.TestCase):
    """Tests the overlay examples in README.md."""

    def render(self, kustomization: str) -> dict:
        objects = render_sibling("exactly-one-pod-hook/overlays/dev", kustomization)
        deployment = next(item for item in objects if item["kind"] == "Deployment")
        return deployment["spec"]["template"]["spec"]["containers"][0]

    def test_a_pinned_hook_has_one_image(self):
        text = (ROOT / MANIFESTS / "README.md").read_text(encoding="utf-8")
        container = self.render(re.search(r"## Use your own registry\n.*?```yaml\n(.*?)```", text, re.DOTALL)[1])
        variables = {entry["name"]: entry.get("value") for entry in container["env"]}
        self.assertTrue(container["image"].endswith(":1.2.3"))
        self.assertEqual(variables["SIDECAR_IMAGE"], container["image"])

    def test_each_hook_can_be_allowed_to_read_pull_secrets(self):
        for hook in ("exactly-one-pod-hook", "at-least-semaphore-pod-hook"):
            objects = render_sibling(f"{hook}/overlays/dev", textwrap.dedent("""
                resources:
                  - ../dev
                components:
                  - ../../components/read-pull-secrets
                """))
            self.assertEqual(problems(objects), [])
            deployment = next(item for item in objects if item["kind"] == "Deployment")
            self.assertIn({"name": "READ_PULL_SECRETS", "value": "true"},
                          deployment["spec"]["template"]["spec"]["containers"][0]["env"])

    def test_the_documented_agent_overlay_renders(self):
        text = (ROOT / "cluster/applications/cortex-api/examples/agent_overlay.yaml").read_text(encoding="utf-8")
        servers = '{"mcpServers": {"a": {"url": "https://example.org/mcp"}}}'
        objects = render_sibling("cortex-api/overlays/dev", text, mcp_servers__json=servers)
        self.assertEqual(problems(objects), [])
        self.assertIn({"mcp_servers.json": servers}, [item.get("data") for item in objects])
        container = next(item for item in objects if item["kind"] == "Deployment")["spec"]["template"]["spec"][
            "containers"][0]
        names = {entry["name"] for entry in container["env"]}
        self.assertLess({"SEARCH_URL", "GOOGLE_SERVICE_ACCOUNT_KEY"}, names)
        self.assertNotIn("GOOGLE_CLIENT_ID", names)


if __name__ == "__main__":
    os.chdir(ROOT)
    unittest.main()
