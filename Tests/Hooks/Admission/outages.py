"""What the cluster does with Pods when a webhook or its store fails."""

import signal

from api import poll
from cluster import Refused
from fixture import Case
from manifests import LOCK, SEMAPHORE, hook_annotations, pod


class Outages(Case):
    def wait_for_refusal(self, content, text):
        """Polls with dry runs, because the API server applies a changed configuration asynchronously."""
        def refusal():
            try:
                self.create(content, dry_run=True)
            except Refused as error:
                return text in str(error) and str(error)
            return None

        return poll(refusal, f"a Pod is refused with: {text}")

    def test_guarded_pods_wait_for_the_webhook_and_others_do_not(self):
        hook = self.fixture.hooks[LOCK]
        hook.hook.stop()
        self.addCleanup(self.fixture.wait_for, hook)
        self.addCleanup(hook.serve)
        # The first request may still use a connection to the old process, and fail with another error.
        text = self.wait_for_refusal(pod(self.unique("guarded"), hook_annotations(LOCK, "key")), "connection refused")
        self.assertIn(f'failed calling webhook "fail-closed.{hook.webhook}": failed to call webhook: Post "https://', text)
        for field in ("containers", "initContainers"):
            with self.subTest(f"a Pod with its own sidecar in {field}"):
                own = pod(self.unique("own"), hook_annotations(LOCK, "key"))
                own["spec"].setdefault(field, []).append({"name": hook.sidecar, "image": "example.test/app:1"})
                self.assertIn(f'failed calling webhook "fail-closed.{hook.webhook}"', self.refusal(own))
        self.create(pod(self.unique("plain"), {}))
        self.create(pod(self.unique("other"), hook_annotations(SEMAPHORE, self.unique("key"), length="1")))

    def test_no_guarded_pod_is_admitted_while_the_store_is_frozen(self):
        for hook in self.fixture.hooks.values():
            self.addCleanup(self.fixture.wait_for, hook)
            self.addCleanup(hook.serve)
            hook.serve(redis_timeout="500ms")
            self.fixture.wait_for(hook)
            for redis in hook.redis.values():
                redis.process.send_signal(signal.SIGSTOP)
                self.addCleanup(redis.process.send_signal, signal.SIGCONT)
            text = self.refusal(pod(self.unique("guarded"), hook_annotations(hook.name, self.unique("key"), length="1")))
            self.assertIn(f'admission webhook "{hook.webhook}" denied the request', text)
            self.assertTrue(any(f":{redis.port}" in text for redis in hook.redis.values()), text)

    def test_the_policy_refuses_guarded_pods_that_no_webhook_saw(self):
        for hook in self.fixture.hooks.values():
            with self.subTest(hook.name):
                hook.remove("MutatingWebhookConfiguration")
                try:
                    text = self.wait_for_refusal(
                        pod(self.unique("unseen"), hook_annotations(hook.name, "key", length="1")), "ValidatingAdmissionPolicy")
                    self.assertRegex(text, f"^Forbidden: .*has no container {hook.sidecar}")
                    self.create(pod(self.unique("plain"), {}))
                finally:
                    hook.apply("MutatingWebhookConfiguration")
                    self.fixture.wait_for(hook)

    def test_a_webhook_with_another_ca_is_not_trusted(self):
        hook, other = self.fixture.hooks[LOCK], self.fixture.hooks[SEMAPHORE]
        own, hook.certificate = hook.certificate, other.certificate
        try:
            hook.apply("MutatingWebhookConfiguration")
            self.wait_for_refusal(pod(self.unique("guarded"), hook_annotations(LOCK, "key")), "x509: ")
        finally:
            hook.certificate = own
            hook.apply("MutatingWebhookConfiguration")
            self.fixture.wait_for(hook)
