"""Each case changes one field of a valid object and checks the reported problem."""

import unittest

from .renderings import REMOVED, change, problems, rendered

POD = "spec.template.spec"
CONTAINER = f"{POD}.containers.0"
DEPLOYMENT, JOB, STORE = "Deployment/http-kvs", "Job/http-kvs-bucket", "StatefulSet/http-kvs-minio"
SCALER, BUDGET = "HorizontalPodAutoscaler/http-kvs", "PodDisruptionBudget/http-kvs"

VIOLATIONS = [
    # The restricted Pod Security Standard.
    (DEPLOYMENT, f"{POD}.securityContext.runAsNonRoot", REMOVED, None),
    (STORE, f"{CONTAINER}.securityContext.runAsNonRoot", False, "runAsNonRoot is not true"),
    (DEPLOYMENT, f"{CONTAINER}.securityContext.allowPrivilegeEscalation", REMOVED, "allowPrivilegeEscalation is"),
    (DEPLOYMENT, f"{CONTAINER}.securityContext.privileged", True, "privileged"),
    (DEPLOYMENT, f"{CONTAINER}.securityContext.capabilities.drop", ["NET_RAW"], "capabilities.drop lacks ALL"),
    (DEPLOYMENT, f"{CONTAINER}.securityContext.capabilities.add", ["SYS_ADMIN"], "adds capabilities"),
    (DEPLOYMENT, f"{POD}.securityContext.seccompProfile", REMOVED, "seccompProfile is neither"),
    (DEPLOYMENT, f"{POD}.hostNetwork", True, "hostNetwork must not be true"),
    (DEPLOYMENT, f"{POD}.volumes", [{"name": "host", "hostPath": {"path": "/"}}], "has the type hostPath"),
    (DEPLOYMENT, f"{CONTAINER}.ports.0.hostPort", 8080, "uses a host port"),
    # Additional rules of this repository.
    (DEPLOYMENT, f"{POD}.securityContext.runAsUser", 1000, "does not run as user 65532"),
    (DEPLOYMENT, f"{POD}.securityContext.runAsGroup", 0, "does not run as group 65532"),
    (DEPLOYMENT, f"{CONTAINER}.securityContext.runAsUser", 1000, "overrides runAsUser"),
    (DEPLOYMENT, f"{POD}.securityContext.seccompProfile.type", "Localhost", "seccompProfile is not RuntimeDefault"),
    (DEPLOYMENT, f"{POD}.automountServiceAccountToken", REMOVED, "automountServiceAccountToken is not false"),
    (DEPLOYMENT, f"{POD}.enableServiceLinks", REMOVED, "enableServiceLinks is not false"),
    (JOB, f"{CONTAINER}.securityContext.readOnlyRootFilesystem", False, "readOnlyRootFilesystem is not true"),
    (DEPLOYMENT, f"{CONTAINER}.image", "localhost/hippocampus/http-kvs", "neither tag nor digest"),
    (DEPLOYMENT, f"{CONTAINER}.image", "docker.io/library/redis:latest", "neither tag nor digest"),
    (DEPLOYMENT, f"{CONTAINER}.resources.requests.cpu", REMOVED, "resources.requests.cpu is missing"),
    (DEPLOYMENT, f"{CONTAINER}.resources.requests.memory", REMOVED, "resources.requests.memory is missing"),
    (DEPLOYMENT, f"{CONTAINER}.resources.limits.cpu", REMOVED, "resources.limits.cpu is missing"),
    (DEPLOYMENT, f"{CONTAINER}.resources.limits.memory", REMOVED, "resources.limits.memory is missing"),
    (DEPLOYMENT, f"{CONTAINER}.livenessProbe", REMOVED, "livenessProbe is missing"),
    (DEPLOYMENT, f"{CONTAINER}.readinessProbe", REMOVED, "readinessProbe is missing"),
    (DEPLOYMENT, f"{CONTAINER}.lifecycle", REMOVED, "lifecycle.preStop is missing"),
    (DEPLOYMENT, f"{POD}.topologySpreadConstraints.0", REMOVED, "no topology spread over kubernetes.io/hostname"),
    (DEPLOYMENT, f"{POD}.topologySpreadConstraints.1", REMOVED, "no topology spread over topology.kubernetes"),
    (DEPLOYMENT, "spec.template.metadata.annotations.prometheus~io/port", "1", "annotations do not name the port"),
    (DEPLOYMENT, "spec.template.metadata.annotations.prometheus~io/scrape", REMOVED, "annotations do not name"),
    ("Service/http-kvs", "metadata.labels.app~kubernetes~io/name", REMOVED, "label app.kubernetes.io/name is"),
    ("Gateway/http-kvs", "metadata.labels.app~kubernetes~io/part-of", REMOVED, "app.kubernetes.io/part-of is"),
    (JOB, "spec.template.metadata.labels.app~kubernetes~io/component", REMOVED, "app.kubernetes.io/component is"),
    (DEPLOYMENT, "metadata.namespace", REMOVED, "names no namespace"),
    ("Namespace/http-kvs", "metadata.namespace", "http-kvs", "names a namespace but is cluster-wide"),
    ("Secret/http-kvs-s3", "data.secret-access-key", "b3RoZXI=", "secrets do not belong in the repository"),
    # Consistency within a Pod.
    (DEPLOYMENT, f"{CONTAINER}.readinessProbe.httpGet.port", "probes", "uses the undeclared port probes"),
    (DEPLOYMENT, f"{CONTAINER}.ports.0.name", "much-too-long-a-name", "invalid port name much-too-long"),
    (STORE, f"{POD}.volumes", [], "there is no volume temporary"),
    (DEPLOYMENT, f"{POD}.terminationGracePeriodSeconds", 15, "takes 16 s to shut down"),
    # References between objects.
    (DEPLOYMENT, "spec.selector.matchLabels.app~kubernetes~io/name", "other", "does not select its own Pods"),
    (BUDGET, "spec.selector.matchLabels.app~kubernetes~io/name", "other", "no PodDisruptionBudget selects"),
    (DEPLOYMENT, f"{POD}.serviceAccountName", "other", "ServiceAccount other is missing"),
    ("Service/http-kvs", "spec.selector.app~kubernetes~io/name", "other", "selects no Pod in this kustomization"),
    ("Service/http-kvs", "spec.ports.0.targetPort", "https", "no container has the port https"),
    (DEPLOYMENT, "spec.replicas", 2, "each apply would undo the scaling"),
    (SCALER, "spec.scaleTargetRef.name", "other", "Deployment/other is missing"),
    (SCALER, "spec.metrics.0", REMOVED, "does not scale on cpu"),
    (SCALER, "spec.metrics.1", REMOVED, "does not scale on memory"),
    (SCALER, "spec.metrics.0.containerResource.container", "other", "there is no container other"),
]


class ObjectTests(unittest.TestCase):
    def test_the_overlays_themselves_have_no_problems(self):
        for overlay in ("http-kvs", "cortex-api", "exactly-one-pod-hook", "at-least-semaphore-pod-hook"):
            with self.subTest(overlay):
                self.assertEqual(problems(rendered(f"{overlay}/overlays/dev")), [])

    def test_each_violation_is_found(self):
        for name, path, value, expected in VIOLATIONS:
            with self.subTest(f"{name} {path}", value=value):
                found = problems(change(rendered("http-kvs/overlays/dev"), name, path, value))
                if expected is None:
                    self.assertEqual(found, [])
                else:
                    self.assertTrue(any(expected in text for text in found), found)

    def test_a_sidecar_needs_probes_too(self):
        objects = change(rendered("cortex-api/overlays/dev"), "Deployment/cortex-api",
                         f"{POD}.initContainers.0.livenessProbe", REMOVED)
        self.assertRegex(" ".join(problems(objects)), "livenessProbe is missing")

    def test_two_containers_cannot_have_one_port(self):
        objects = change(rendered("cortex-api/overlays/dev"), "Deployment/cortex-api",
                         f"{POD}.initContainers.0.ports.0.containerPort", 8080)
        self.assertRegex(" ".join(problems(objects)), "both have the port 8080")

    def test_examples_are_exempt_from_installation_rules(self):
        objects = change(rendered("http-kvs/overlays/dev"), DEPLOYMENT, f"{CONTAINER}.livenessProbe", REMOVED)
        self.assertEqual(problems(objects, "cluster/applications/a/examples/b.yaml", installed=False), [])


if __name__ == "__main__":
    unittest.main()
