import unittest

from manifest_checks import programs

from .renderings import ROOT, change, problems, rendered

SOURCES = programs.Sources(ROOT / "Sources")


def deployment(image: str, args: list, variable: str) -> list:
    container = {"name": "a", "image": f"localhost/hippocampus/{image}:main", "args": args,
                 "env": [{"name": variable, "value": "1"}]}
    return programs.problems({"kind": "Pod", "spec": {"containers": [container]}}, SOURCES)


class ProgramTests(unittest.TestCase):
    def test_unknown_options_and_variables_are_reported(self):
        self.assertEqual(deployment("redis-proxy", ["--reader-routing"], "REMOTE_PASSWORD"), [])
        self.assertRegex(deployment("redis-proxy", ["--reader-rooting"], "THREADS")[0], "no option --reader-rooting")
        self.assertRegex(deployment("redis-proxy", [], "REDIS_HOST")[0], "does not support the variable REDIS_HOST")
        self.assertRegex(deployment("exactly-one-pod-hook", ["serve"], "LOG_LEVEL")[0], "has no command serve")
        self.assertRegex(deployment("redis-porxy", [], "THREADS")[0], "there is no program redis-porxy")

    def test_a_subcommand_has_options_of_its_own(self):
        self.assertEqual(deployment("exactly-one-pod-hook", ["webhook", "--claim-seconds=9"], "LOG_LEVEL"), [])
        self.assertRegex(deployment("exactly-one-pod-hook", ["sidecar", "--claim-seconds=9"], "LOG_LEVEL")[0],
                         "no option --claim-seconds")

    def test_secrets_and_variables_without_a_flag_are_known(self):
        for image, variable in (("exactly-one-pod-hook", "REDIS_PASSWORD_FILE"), ("http-kvs", "AWS_REGION"),
                                ("cortex-api", "OPENAI_API_KEY"), ("exporter-merger", "MERGER_URLS"),
                                ("cortex-api", "OTEL_EXPORTER_OTLP_ENDPOINT")):
            with self.subTest(variable):
                self.assertEqual(deployment(image, ["webhook"] if "hook" in image else [], variable), [])

    def test_rendered_manifests_are_checked(self):
        objects = change(rendered("http-kvs/overlays/dev"), "Deployment/http-kvs",
                         "spec.template.spec.containers.0.env.0.name", "S3_BUCKETS")
        self.assertRegex(" ".join(problems(objects)), "does not support the variable S3_BUCKETS")


if __name__ == "__main__":
    unittest.main()
