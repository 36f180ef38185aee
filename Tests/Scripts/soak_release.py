"""A release of all products, with the chart, and its SBOMs compared with what syft finds."""

import json
import re
import shutil
import tempfile

import test_release
from test_release import ARCHITECTURE, VERSION, output, run

HOOK = "exactly-one-pod-hook"


class FullReleaseTests(test_release.ReleaseTests):
    products = tuple(output("make", "products").split())

    def libraries(self, image, program):
        """Returns the names and versions of what the SBOM lists for a program."""
        sbom = json.loads(self.sbom_file(image).read_text())
        linked = next(item["dependsOn"] for item in sbom["dependencies"] if item["ref"].endswith(f"/{program}@{VERSION}"))
        return [(item["name"], item["version"]) for item in sbom["components"] if item["bom-ref"] in linked]

    def test_the_chart_and_the_manifest_name_the_signed_images(self):
        chart = output("helm", "template", self.files / f"hippocampus-{VERSION}.tgz")
        for text in (chart, (self.files / "install.yaml").read_text()):
            for name in (name for name in self.products if name.endswith("-hook")):
                self.assertEqual(set(re.findall(rf"[\w.:/]+/{name}:[\w.@:-]+", text)), {self.images[name]})

    def test_the_sbom_lists_what_each_program_links(self):
        hook, supervisor = self.libraries(HOOK, HOOK), dict(self.libraries(HOOK, "pod-supervisor"))
        pins = json.loads((self.files / f"Package-{ARCHITECTURE}.resolved").read_text())["pins"]
        self.assertIn(next(("swift-nio", pin["state"]["version"]) for pin in pins if pin["identity"] == "swift-nio"), hook)
        self.assertEqual([name for name, _ in hook].count("boringssl"), 2)
        self.assertIn("libyaml-dev", dict(hook))
        # The package is resolved, but only other programs use it.
        self.assertNotIn("swift-subprocess", dict(hook))
        self.assertEqual(supervisor["libc6-dev"], output("dpkg-query", "--show", "-f", "${Version}", "libc6-dev"))
        self.assertIn("swift", supervisor)
        self.assertNotIn("boringssl", supervisor)
        self.assertLessEqual({"libexpat1-dev", "libxxhash-dev"}, set(dict(self.libraries("http-kvs", "http-kvs"))))
        self.assertIn("kame-sha1", dict(self.libraries("cortex-api", "cortex-api")))

    def test_syft_reads_the_sbom_and_finds_no_other_package_in_the_image(self):
        def syft(*arguments):
            text = output("syft", *arguments, "--output", "json", SYFT_CHECK_FOR_APP_UPDATE="false")
            return {package["purl"] for package in json.loads(text)["artifacts"]}

        for name, image in self.images.items():
            listed = {item["purl"] for item in json.loads(self.sbom_file(name).read_text())["components"] if "purl" in item}
            self.assertEqual(syft("convert", self.sbom_file(name)), listed)
            found = syft("scan", f"registry:{image}")
            self.assertTrue(any(purl.startswith("pkg:deb/debian/libc6@") for purl in found))
            # syft also recognises some files of these packages, and names them after their source package.
            for purl in found - listed:
                source, version = re.fullmatch(r".*/(.+)@([^?]+).*", purl).groups()
                same = rf"/{re.escape(source)}@{re.escape(version)}|@{re.escape(version)}.*upstream={re.escape(source)}$"
                self.assertTrue(any(re.search(same, other) for other in listed), f"the SBOM of {name} lacks {purl}")

    def test_a_program_from_another_build_gets_no_sbom(self):
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy("/bin/true", f"{folder}/exporter-merger")
            output("scripts/release/images", "exporter-merger", PROGRAMS=folder, ARCHIVES=folder)
            result = run("scripts/release/sbom", f"{folder}/exporter-merger.tar")
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertIn("was not linked from", result.stderr)
