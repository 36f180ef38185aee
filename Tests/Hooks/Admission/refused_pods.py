"""A Pod that a later admission step refuses leaves a claim, which must not block the retry or hide the reason.

Claims last an hour here, and no retry here waits for that.
"""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import Refused, poll
from control_plane import ADMISSION
from fixture import Case, ChartCase, OverlayCase, wait_for_log
from local_cluster.pod import Pod
from manifests import HOOK_SETS, LOCK, SEMAPHORE, guards, hook_annotations, pod, workload

# The seconds that a Pod has to be stored, before another Pod may take its claim.
CREATION_TIME = 2
LARGE = {"requests": {"ephemeral-storage": "1Gi"}}
# What each step says, and what it refuses in a Pod.
STEPS = {
    "exceeded quota": lambda content: content["spec"]["containers"][0].update(resources=LARGE),
    "violates PodSecurity": lambda content: content["spec"].update(hostPID=True),
    "the policy refuses this Pod": lambda content: content["metadata"].update(labels={"refused-by": "policy"}),
    'failed calling webhook "later.example.test"':
        lambda content: content["metadata"].update(labels={"refused-by": "webhook"}),
}


class Retries(Case):
    def install(self, plural, content):
        self.create_global(f"{ADMISSION}/{plural}", "later", **content)

    def install_steps(self):
        """Returns a namespace in which all `STEPS` are enforced."""
        namespace = self.new_namespace({"pod-security.kubernetes.io/enforce": "baseline"})
        self.cluster.set_quota(namespace, {"requests.ephemeral-storage": "1Mi"})
        rules = [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]
        self.install("validatingadmissionpolicies", {"spec": {
            "matchConstraints": {"resourceRules": rules, "objectSelector": {"matchLabels": {"refused-by": "policy"}}},
            "validations": [{"expression": "false", "message": "the policy refuses this Pod"}]}})
        self.install("validatingadmissionpolicybindings", {"spec": {"policyName": "later", "validationActions": ["Deny"]}})
        self.install("validatingwebhookconfigurations", {"webhooks": [{
            "name": "later.example.test", "admissionReviewVersions": ["v1"], "sideEffects": "None", "rules": rules,
            "objectSelector": {"matchLabels": {"refused-by": "webhook"}}, "clientConfig": {"url": "https://127.0.0.1:1"}}]})
        for message, spoil in STEPS.items():
            content = pod("canary", {})
            spoil(content)
            poll(lambda: message in self.cluster.dry_run(content, namespace)[0].get("message", ""), message)
        return namespace

    def test_each_retry_gets_the_real_reason_and_a_corrected_pod_gets_the_claim(self):
        namespace = self.install_steps()
        variants = (("deny", "name"), ("deny", "generateName"), ("wait", "generateName"))
        # Each pair of a step, a set of hooks and a variant occurs at least once.
        cases = [(self.unique("key"), message, hooks, variants[(row + column) % len(variants)])
                 for row, message in enumerate(STEPS) for column, hooks in enumerate(HOOK_SETS)]

        def content(key, hooks, policy, field):
            return pod("", {}) | {"metadata": {field: key, "annotations": guards(hooks, key, policy=policy)}}

        # In rounds, so that all claims age together.
        for _, (key, message, hooks, variant) in itertools.product(range(2), cases):
            refused = content(key, hooks, *variant)
            STEPS[message](refused)
            with self.subTest(hooks=hooks, variant=variant), self.assertRaisesRegex(Refused, message):
                self.create(refused, namespace)
        for key, message, hooks, variant in cases:
            with self.subTest(message, hooks=hooks, variant=variant):
                found = self.create(content(key, hooks, *variant), namespace)
                # A Pod that has to wait has no fencing token.
                self.assertEqual(f"{LOCK}.kaidotio.github.io/fencing-token" in found["metadata"]["annotations"], LOCK in hooks)
        # The last one waits by its policy and has both hooks.
        wait_for_log(self.run_pod(found), "taken over")

    def test_a_deployment_reports_only_its_quota_and_starts_when_that_is_raised(self):
        namespace, name = self.new_namespace(), self.unique("web")
        self.cluster.set_quota(namespace, {"pods": "0"})
        poll(lambda: "message" in self.cluster.dry_run(pod("canary", {}), namespace)[0], "the quota is enforced")
        self.create(workload("Deployment", name, guards((LOCK, SEMAPHORE), name)), namespace)

        def failures():
            return [item for item in self.cluster.items("events", namespace) if item["reason"] == "FailedCreate"]

        poll(lambda: sum(item.get("count", 1) for item in failures()) > 1, "the ReplicaSet has tried again")
        self.cluster.set_quota(namespace, {"pods": "1"})
        self.run_pod(self.pods(f"app={name}", namespace=namespace)[0])
        self.assertEqual([item["message"] for item in failures() if "exceeded quota" not in item["message"]], [])

    def test_pods_that_are_created_together_keep_their_claims(self):
        def seconds_to_create(annotations):
            """Returns None if the Pod is refused."""
            start = time.monotonic()
            try:
                self.create(pod(self.unique("rival"), annotations))
                return time.monotonic() - start
            except Refused as refusal:
                self.assertRegex(str(refusal), "lock already taken|no semaphore available")
                return None

        def admits_exactly(hook, count):
            with ThreadPoolExecutor(6) as pool:
                results = pool.map(seconds_to_create, [hook_annotations(hook, self.unique("key"), length="3")] * 6)
            admitted = sorted(seconds for seconds in results if seconds is not None)
            # A Pod that was stored late may rightly have lost its claim. Only then is the race repeated.
            if len(admitted) > count and admitted[count - 1] >= CREATION_TIME:
                return False
            self.assertEqual(len(admitted), count, admitted)
            return True

        for hook, count in ((LOCK, 1), (SEMAPHORE, 3)):
            poll(lambda: admits_exactly(hook, count), f"{hook} admits {count} of the Pods")


class RetriesWithLeases(Retries, ChartCase):
    pass


class RetriesWithRedis(Retries, OverlayCase):
    def test_a_pod_whose_claim_was_taken_waits(self):
        """A force-deleted Pod stands for one that is stored late: it is not listed, and its sidecar starts."""
        pairs = []
        for hook in (LOCK, SEMAPHORE):
            annotations = hook_annotations(hook, self.unique("key"), length="1")
            late = self.create(pod(self.unique("late"), annotations, automountServiceAccountToken=False))
            self.cluster.delete("pods", self.namespace_a, late["metadata"]["name"], force=True)
            pairs.append((late, pod(self.unique("next"), annotations)))
        for late, content in pairs:
            found = self.create(content)
            # The kubelet itself starts only Pods that exist.
            waiting = Pod(self.cluster.kubelet, late)
            waiting.thread.start()
            self.addCleanup(waiting.fail_node)
            wait_for_log(waiting, "waiting for")
            self.run_pod(found)
            self.assertFalse(waiting.container("app").runs_application)

    def test_a_claim_from_another_cluster_is_kept(self):
        """Another service account stands for the other cluster, and a refused Pod for one that exists only there."""
        hook, annotations = self.hooks[LOCK], hook_annotations(LOCK, self.unique("key"))
        self.assertIn("Unsupported value", self.refusal(pod("remote", annotations, restartPolicy="Soon")))
        self.create_global("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", "other", subjects=[
            {"kind": "ServiceAccount", "name": "default", "namespace": LOCK}], roleRef={"kind": "ClusterRole", "name": LOCK})
        hook.restart(KUBECONFIG=self.cluster.kubeconfig(LOCK, "default"))
        try:
            self.assertIn("lock already taken by Pod remote", self.refusal(pod("local", annotations)))
            self.assertNotIn("could not check", hook.output)
        finally:
            hook.restart()
        # A new process of the first installation still knows the claim as its own.
        self.create(pod("local", annotations))


class RetriesWithEtcd(OverlayCase):
    """It leaves the hooks on etcd, so it runs last."""

    def test_a_corrected_pod_gets_the_claims(self):
        for hook in self.hooks.values():
            hook.restart(LOCK_MODE="etcd", ETCD_ADDRESSES=self.api.etcd_address, ETCD_TIMEOUT="30s", KEY_PREFIX=f"{hook.name}/")
        annotations = guards((LOCK, SEMAPHORE), self.unique("key"))
        self.assertIn("spec.restartPolicy: Unsupported value", self.refusal(pod("retried", annotations, restartPolicy="Soon")))
        self.run_pod(self.create(pod("retried", annotations)))
