"""What the cluster does with Pods when a webhook does not do its part."""

import signal

from manifests import LOCK, SEMAPHORE, guards, pod
from servers import until
from stage import Case


class Outages(Case):
    def back(self, hook):
        """Waits until the API server asks the hook again."""
        until(lambda: self.stage.asks(hook), f"the API server asks {hook.name} again")

    def until_refused(self, content, text):
        """It takes a moment until a change of configuration counts."""
        def refused():
            found = self.refusal(content, "--dry-run=server")
            return text in found and found

        return until(refused, f"a Pod is refused with: {text}")

    def test_guarded_pods_wait_for_the_webhook_and_others_do_not(self):
        hook = self.stage.hooks[LOCK]
        hook.hook.stop()
        self.addCleanup(self.back, hook)
        self.addCleanup(hook.serve)
        content = pod(self.unique("guarded"), guards(LOCK, self.unique("key")))
        text = self.refusal(content)
        self.assertIn(f'failed calling webhook "{hook.webhook}": failed to call webhook: Post "https://', text)
        self.assertIn("connection refused", text)
        self.create(pod(self.unique("plain"), {}))
        self.create(pod(self.unique("other"), guards(SEMAPHORE, self.unique("key"), length="1")))

    def test_no_guarded_pod_is_admitted_while_the_store_stands_still(self):
        for hook in self.stage.hooks.values():
            self.addCleanup(self.back, hook)
            for redis in hook.redis.values():
                redis.process.send_signal(signal.SIGSTOP)
                self.addCleanup(redis.process.send_signal, signal.SIGCONT)
            text = self.refusal(pod(self.unique("guarded"), guards(hook.name, self.unique("key"), length="1")))
            self.assertIn(f'admission webhook "{hook.webhook}" denied the request', text)
            self.assertTrue(any(f":{redis.port}" in text for redis in hook.redis.values()), text)

    def test_the_policy_refuses_guarded_pods_that_no_webhook_saw(self):
        for hook in self.stage.hooks.values():
            with self.subTest(hook.name):
                hook.remove("MutatingWebhookConfiguration")
                try:
                    text = self.until_refused(
                        pod(self.unique("unseen"), guards(hook.name, "key", length="1")), "ValidatingAdmissionPolicy")
                    self.assertIn("Error from server (Forbidden)", text)
                    self.assertIn(f"carries no container {hook.sidecar}", text)
                    self.create(pod(self.unique("plain"), {}))
                finally:
                    hook.apply("MutatingWebhookConfiguration")
                    self.back(hook)

    def test_a_webhook_with_another_authority_is_not_believed(self):
        hook, other = self.stage.hooks[LOCK], self.stage.hooks[SEMAPHORE]
        own, hook.authority = hook.authority, other.authority
        try:
            hook.apply("MutatingWebhookConfiguration")
            self.until_refused(pod(self.unique("guarded"), guards(LOCK, "key")), "x509: ")
        finally:
            hook.authority = own
            hook.apply("MutatingWebhookConfiguration")
            self.back(hook)
