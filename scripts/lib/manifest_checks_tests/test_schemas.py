"""Each case changes one field of a valid object and checks that its schema rejects it."""

import copy
import unittest

from manifest_checks import chart, schemas

from .renderings import REMOVED, change, rendered

VIOLATIONS = [
    ("Service/cortex-api", "spec.port", 1, "'port' was unexpected"),
    ("Service/cortex-api", "spec.ports.0.port", "80", "'80' is not of type"),
    ("Service/cortex-api", "apiVersion", "v2", "has a schema for v2 Service"),
    ("Gateway/cortex-api", "apiVersion", "gateway.networking.k8s.io/v1", "has a schema for"),
    ("Gateway/cortex-api", "apiVersion", "networking.istio.io/v2", "has a schema for"),
    ("Gateway/cortex-api", "kind", "Port", "has a schema for"),
    ("Gateway/cortex-api", "spec.servers.0.port.number", "80", "valid integer"),
    ("Gateway/cortex-api", "spec.servers.0.hosts", REMOVED, "Field required"),
    ("Gateway/cortex-api", "metadata.label", {}, "Extra inputs"),
    ("VirtualService/cortex-api", "spec.http.0.route.0.destination.hosts", "a", "Extra inputs"),
    # The name of the field in Python.
    ("VirtualService/cortex-api", "spec.export_to", ["."], "Extra inputs"),
    ("PeerAuthentication/cortex-api", "spec.mtls.mode", "Strict", "should be 'UNSET'"),
    ("Telemetry/cortex-api", "spec.logging", [], "Extra inputs"),
    ("Certificate/exactly-one-pod-hook", "spec.usages", ["server"], "should be 'signing'"),
    ("Certificate/exactly-one-pod-hook", "spec.dnsNames", "a", "valid list"),
    ("SecretStore/vault", "spec.provider.vault.version", "2", "should be 'v1' or 'v2'"),
    ("SecretStore/vault", "spec.provider.vault.auth.kubernetes.mount", "a", "Extra inputs"),
    ("ExternalSecret/cortex-api", "spec.refreshInterval", 3600, "valid string"),
    ("PodMonitor/exactly-one-pod-hook", "spec.podMetricsEndpoints.0.interval", "30 seconds", "should match pattern"),
    ("PrometheusRule/exactly-one-pod-hook", "spec.groups.0.rules.0.expression", "1", "Extra inputs"),
]


class SchemaTests(unittest.TestCase):
    def test_each_violation_is_found(self):
        objects = rendered("cortex-api/overlays/dev") + [item for group in chart.variants().values() for item in group]
        named = {f"{item['kind']}/{item['metadata']['name']}": item for item in objects}
        validator = schemas.Validator()
        for name, path, value, expected in VIOLATIONS:
            with self.subTest(f"{name} {path}", value=value):
                self.assertEqual(validator.problems(named[name]), [])
                (item,) = change([copy.deepcopy(named[name])], name, path, value)
                self.assertIn(expected, " ".join(validator.problems(item)))


if __name__ == "__main__":
    unittest.main()
