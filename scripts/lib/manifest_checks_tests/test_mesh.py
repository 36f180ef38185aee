import unittest

from .renderings import REMOVED, change, problems, rendered

DEPLOYMENT, POLICY, ROUTE = "Deployment/http-kvs", "AuthorizationPolicy/http-kvs", "VirtualService/http-kvs"
OTHER = {"app.kubernetes.io/name": "other"}
VIOLATIONS = [
    (POLICY, "spec.selector.matchLabels", OTHER, "AuthorizationPolicy/http-kvs: selects no Pod"),
    (POLICY, "spec.selector.matchLabels", OTHER, "ALLOW_ANONYMOUS is set, and no AuthorizationPolicy requires"),
    (POLICY, "spec.rules.0", {}, "ALLOW_ANONYMOUS is set, and no AuthorizationPolicy requires"),
    (POLICY, "spec.rules.0.from.0.source", {"namespaces": ["istio-system"]}, "no AuthorizationPolicy requires a token"),
    (POLICY, "spec.rules.0.to.0.operation.ports", ["80"], "no container has the port 80"),
    ("RequestAuthentication/http-kvs", "spec.selector.matchLabels", OTHER, "selects no Pod"),
    ("NetworkPolicy/http-kvs", "spec.podSelector.matchLabels", OTHER, "selects no Pod"),
    (ROUTE, "spec.gateways", ["other"], "there is no Gateway other"),
    (ROUTE, "spec.http.0.route.0.destination.host", "http-kvs", "there is no Service http-kvs"),
    (ROUTE, "spec.http.0.route.0.destination.port.number", 80, "has no port 80"),
    ("DestinationRule/http-kvs", "spec.trafficPolicy.tls", REMOVED, "no DestinationRule sets ISTIO_MUTUAL"),
    ("DestinationRule/http-kvs", "spec.trafficPolicy.portLevelSettings", [{"port": {"number": 8080}}], "ISTIO_MUTUAL"),
    ("DestinationRule/http-kvs", "spec.exportTo", ["."], "no DestinationRule sets ISTIO_MUTUAL"),
    ("StatefulSet/http-kvs-minio", "spec.template.spec.containers.0.env.0.valueFrom.secretKeyRef.name", "other",
     "nothing creates the Secret other"),
]
POD, LOCK = "spec.template", "exactly-one-pod-hook"
TOKEN_RULE, CORTEX_POLICY = "RequestAuthentication/cortex-api", "AuthorizationPolicy/cortex-api"
OTHER_VIOLATIONS = [
    ("cortex-api", TOKEN_RULE, "spec.jwtRules.0.fromHeaders", REMOVED, "reads authorization"),
    ("cortex-api", TOKEN_RULE, "spec.jwtRules.0.fromHeaders.0.name", "X-Api-Key", "reads x-api-key"),
    ("cortex-api", CORTEX_POLICY, "spec.rules.0.from", [{"source": {"requestPrincipals": ["*"]}}], "without a principal"),
    ("cortex-api", CORTEX_POLICY, "spec.rules.0.to.0.operation.methods", ["POST"], "preflights are refused"),
    ("cortex-api", "Deployment/cortex-api", f"{POD}.spec.containers.0.env.0", {"name": "TRUST_USER_HEADER", "value": "true"},
     "TRUST_USER_HEADER is set, and no AuthorizationPolicy requires"),
    ("cortex-api", "DestinationRule/cortex-api", "spec.trafficPolicy.tls", REMOVED, "no DestinationRule sets ISTIO_MUTUAL"),
    ("cortex-api", "Deployment/cortex-api", f"{POD}.spec.terminationGracePeriodSeconds", 120, "terminationDrainDuration: 120s"),
    ("http-kvs", DEPLOYMENT, f"{POD}.metadata.annotations", REMOVED, "must outlive the application"),
    ("http-kvs", "Namespace/http-kvs", "metadata.labels", {"istio-injection": "enabled"}, "warn must be restricted"),
    ("http-kvs", "Namespace/http-kvs", "metadata.labels", {"pod-security.kubernetes.io/enforce": "privileged"},
     "enforce must be restricted"),
    (LOCK, f"PeerAuthentication/{LOCK}", "spec.portLevelMtls", REMOVED, "keeps the API server from port 9443"),
]


class MeshTests(unittest.TestCase):
    def test_each_violation_is_found(self):
        for component, name, path, value, expected in [("http-kvs", *each) for each in VIOLATIONS] + OTHER_VIOLATIONS:
            with self.subTest(f"{name} {path}"):
                found = problems(change(rendered(f"{component}/overlays/dev"), name, path, value))
                self.assertTrue(any(expected in text for text in found), found)

    def test_without_a_mesh_ingress_must_be_restricted(self):
        for path, value in (("spec.ingress.0.from", [{"namespaceSelector": {}}]), ("spec.ingress.0.from", REMOVED)):
            with self.subTest(value=value):
                objects = change(rendered("http-kvs/overlays/dev-plain"), "NetworkPolicy/http-kvs-clients", path, value)
                self.assertRegex(" ".join(problems(objects)), "no NetworkPolicy restricts ingress")

    def test_without_a_mesh_headers_cannot_be_trusted(self):
        objects = change(rendered("http-kvs/overlays/dev-plain"), DEPLOYMENT,
                         "spec.template.spec.containers.0.env.0.name", "TRUST_HEADER")
        self.assertRegex(" ".join(problems(objects)), "TRUST_HEADER is set, and no AuthorizationPolicy requires")

    def test_plain_overlays_use_only_built_in_kinds(self):
        for component in ("http-kvs", "cortex-api"):
            objects = rendered(f"{component}/overlays/dev-plain")
            with self.subTest(component):
                groups = {item["apiVersion"].rpartition("/")[0] for item in objects}
                self.assertEqual({name for name in groups if "." in name and not name.endswith(".k8s.io")}, set())
                self.assertNotRegex(str(objects), "istio-system|istio-injection")

    def test_optional_secrets_need_no_source(self):
        reference = "spec.template.spec.containers.0.env.4.valueFrom.secretKeyRef"
        for optional in (True, False):
            with self.subTest(optional=optional):
                objects = change(rendered("http-kvs/overlays/dev"), DEPLOYMENT, reference,
                                 {"name": "other", "key": "a", "optional": optional})
                self.assertEqual("nothing creates the Secret other" in " ".join(problems(objects)), not optional)

    def test_a_certificate_makes_a_secret(self):
        objects = [item for item in rendered("exactly-one-pod-hook/overlays/dev") if item["kind"] != "Certificate"]
        self.assertRegex(" ".join(problems(objects)), "nothing creates the Secret")


if __name__ == "__main__":
    unittest.main()
