"""What the cluster does with Pods when a webhook or its store fails."""

from cluster import Refused, poll
from fixture import ChartCase, OverlayCase
from installation import certificate_secret
from manifests import LOCK, SEMAPHORE, hook_annotations, pod


class Outages(ChartCase):
    def test_guarded_pods_wait_for_the_webhook_and_others_do_not(self):
        hook = self.hooks[LOCK]
        hook.stop()
        self.addCleanup(hook.restart)
        text = self.refusal(pod(self.unique("guarded"), hook_annotations(LOCK, "key")))
        self.assertIn(f'failed calling webhook "fail-closed.{hook.domain}": failed to call webhook: Post "https://', text)
        for field in ("containers", "initContainers"):
            with self.subTest(f"a Pod with its own sidecar in {field}"):
                own = pod(self.unique("own"), hook_annotations(LOCK, "key"))
                own["spec"].setdefault(field, []).append({"name": hook.sidecar, "image": "example.test/app:1"})
                self.assertIn(f'failed calling webhook "fail-closed.{hook.domain}"', self.refusal(own))
        self.create(pod(self.unique("plain"), {}))
        self.create(pod(self.unique("other"), hook_annotations(SEMAPHORE, self.unique("key"), length="1")))

    def test_replicas_on_one_node_are_reported_once_another_node_could_run_one(self):
        hook = self.hooks[LOCK]
        self.addCleanup(hook.restart)
        self.assertEqual(hook.metric("webhook_replicas_share_node"), 0)
        # The ReplicaSet leaves a Pod alone that has another controller.
        replica = pod("replica", {}) | {"spec": hook.pod.object["spec"] | {"topologySpreadConstraints": None}}
        replica["metadata"] |= {"labels": hook.pod.labels, "ownerReferences": [
            {"apiVersion": "example.test/v1", "kind": "Other", "name": "other", "uid": "1", "controller": True}]}
        self.create(replica, LOCK)
        container = hook.pod.container("webhook")
        hook.pod.backoff, starts = 0, container.starts
        container.process.kill()
        hook.pod.wait_until(lambda: container.starts > starts and hook.metric("webhook_replicas_share_node"), "it reports")


class OutagesWithTheOverlays(OverlayCase):
    def wait_for_refusal(self, content, text):
        """Polls with dry runs, because the API server applies a changed configuration asynchronously."""
        def refusal():
            try:
                self.create(content, dry_run=True)
            except Refused as error:
                return text in str(error) and str(error)
            return None

        return poll(refusal, f"a Pod is refused with: {text}")

    def test_no_guarded_pod_is_admitted_while_redis_is_frozen(self):
        for hook in self.hooks.values():
            self.addCleanup(hook.restart)
            hook.restart(REDIS_TIMEOUT="500ms")
            for redis in hook.redis:
                redis.freeze()
                self.addCleanup(redis.resume)
            text = self.refusal(pod(self.unique("guarded"), hook_annotations(hook.name, self.unique("key"), length="1")))
            self.assertIn(f'admission webhook "{hook.domain}" denied the request', text)
            self.assertTrue(any(f":{redis.port}" in text for redis in hook.redis), text)

    def test_the_policy_refuses_guarded_pods_that_no_webhook_saw(self):
        for hook in self.hooks.values():
            with self.subTest(hook.name):
                restore = self.remove_global(hook.configuration)
                try:
                    text = self.wait_for_refusal(
                        pod(self.unique("unseen"), hook_annotations(hook.name, "key", length="1")), "ValidatingAdmissionPolicy")
                    self.assertRegex(text, f"^Forbidden: .*has no container {hook.sidecar}")
                    self.create(pod(self.unique("plain"), {}))
                finally:
                    restore()
                    hook.wait()

    def test_a_webhook_with_another_ca_is_not_trusted(self):
        hook = self.hooks[LOCK]
        own = self.api.request("GET", hook.configuration)[1]["webhooks"][0]["clientConfig"]["caBundle"]
        self.addCleanup(hook.wait)
        self.addCleanup(hook.configure, "clientConfig/caBundle", own)
        hook.configure("clientConfig/caBundle", certificate_secret(self.cluster, LOCK, "other", LOCK))
        self.wait_for_refusal(pod(self.unique("guarded"), hook_annotations(LOCK, "key")), "x509: ")
