"""Tests the hook-specific rules for webhooks, certificates, policies and matched Pods."""

import unittest

from manifest_checks import hooks

from .renderings import REMOVED, ROOT, change, problems, rendered

HOOK = "exactly-one-pod-hook"
WEBHOOK, POLICY = f"MutatingWebhookConfiguration/{HOOK}", f"ValidatingAdmissionPolicy/{HOOK}"
VIOLATIONS = [
    (WEBHOOK, "webhooks.0.clientConfig.service.name", "other", "is missing"),
    (WEBHOOK, "webhooks.0.clientConfig.service.port", 8443, "the service has no port 8443"),
    (WEBHOOK, "metadata.annotations", {}, "inject-ca-from names no Certificate"),
    (f"Certificate/{HOOK}", "spec.dnsNames", [], "the certificate is not for"),
    (f"Deployment/{HOOK}", "spec.template.spec.volumes", [], "no Pod mounts the certificate's secret"),
    (f"Deployment/{HOOK}", "spec.template.spec.securityContext.runAsUser", 65532, "which OpenShift assigns"),
    (WEBHOOK, "webhooks.0.namespaceSelector", {}, "has a namespaceSelector"),
    (WEBHOOK, "webhooks.0.matchConditions.0", REMOVED, "does not exclude the namespace kube-system"),
    (WEBHOOK, "webhooks.0.matchConditions.1", REMOVED, "matchConditions on a Pod"),
    (WEBHOOK, "webhooks.1.matchConditions.1", REMOVED, "matchConditions on a CronJob"),
    (POLICY, "spec.validations.0.expression", "true", "which has no sidecar"),
    (POLICY, "spec.validations.1.expression", "true", "accepts an update with a new image"),
    (POLICY, "spec.validations.2.expression", "true", "with an unsupervised container"),
    (f"ValidatingAdmissionPolicyBinding/{HOOK}", "spec.policyName", "other", "its policy is missing"),
]
INSTALLATION_VIOLATIONS = [
    (f"Deployment/{HOOK}", "spec.template.spec.containers.0.image", f"localhost/hippocampus/{HOOK}:other",
     "image and SIDECAR_IMAGE must be the same"),
    (WEBHOOK, "webhooks.0.clientConfig.service.path", "/mutate", "would replace the secret one"),
    (WEBHOOK, "webhooks.2.failurePolicy", "Ignore", "failurePolicy is not Fail"),
    (WEBHOOK, "webhooks.2.matchConditions.2", REMOVED, "different matchConditions"),
    (WEBHOOK, "webhooks.1.failurePolicy", "Fail", "failurePolicy is not Ignore"),
    (f"ValidatingAdmissionPolicyBinding/{HOOK}-holder-label", "spec.policyName", HOOK, "there is no bound policy"),
]


class WebhookTests(unittest.TestCase):
    def test_each_violation_is_found(self):
        for name, path, value, expected in VIOLATIONS:
            with self.subTest(f"{name} {path}"):
                found = problems(change(rendered(f"{HOOK}/overlays/dev"), name, path, value))
                self.assertTrue(any(expected in text for text in found), found)

    def test_each_violation_of_an_installation_is_found(self):
        known = hooks.find(ROOT / "cluster")
        source = str(next(hook.directory for hook in known if hook.name == HOOK) / "manifests")
        for name, path, value, expected in INSTALLATION_VIOLATIONS:
            with self.subTest(f"{name} {path}"):
                objects = change(rendered(f"{HOOK}/overlays/dev"), name, path, value)
                self.assertIn(expected, " ".join(hooks.problems(known, {source: (True, objects)})))


if __name__ == "__main__":
    unittest.main()
