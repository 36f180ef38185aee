"""The controller releases a lock that its sidecar did not release, but only once the Pod has provably stopped.

Leases and claims last an hour here, so only the controller can have freed a lock.
"""

import time

from cluster import Refused, poll
from fixture import Case, ChartCase, OverlayCase, finish
from manifests import LOCK, hook_annotations, pod
from testbed import SOAK

# In seconds: the documented delay of the controller.
RELEASE_DELAY = 2


class Releases(Case):
    """The tests for both stores. `is_stored` returns whether the store has a lock or a claim for a key."""

    def is_free(self, key):
        """Returns whether a Pod with this key would be admitted now."""
        try:
            self.create(pod(self.unique("next"), hook_annotations(LOCK, key)), dry_run=True)
            return True
        except Refused as refusal:
            self.assertIn("lock already taken", str(refusal))
            return False

    def hold(self, key, **spec):
        """Creates a Pod that claims the lock, and returns it once the controller's watch is running."""
        # The controller never learns of a Pod that came and went before its first list.
        hook = self.hooks[LOCK]
        found = self.create(pod(self.unique("holder"), hook_annotations(LOCK, key), **spec))
        poll(lambda: hook.metric("controller_pods"), "the controller watches Pods")
        self.assertFalse(self.is_free(key))
        return found

    def assert_released(self, key):
        start = time.monotonic()
        poll(lambda: not self.is_stored(key), f"the lock {key} is released")
        self.assertTrue(self.is_free(key))
        if SOAK:
            self.assertLess(time.monotonic() - start, RELEASE_DELAY)

    def kill(self, running):
        """Kills all containers, including the sidecar, and reports that in the Pod's status."""
        running.fail_node()
        end = {"restartCount": 0, "ready": False, "image": "", "imageID": "", "containerID": "containerd://1",
               "state": {"terminated": {"exitCode": 137}}}
        statuses = {f"{kind}Statuses": [{"name": container["name"], **end} for container in running.object["spec"][f"{kind}s"]]
                    for kind in ("initContainer", "container")}
        self.cluster.report(running.name, self.namespace_a, {
            "phase": "Failed", "conditions": [{"type": "ContainersReady", "status": "False", "reason": "PodFailed"}], **statuses})

    def remove(self, running):
        """Deletes the Pod immediately, as the kubelet does after termination or a user with --force."""
        self.cluster.delete("pods", self.namespace_a, running.name, force=True)

    def release_one(self):
        """Kills a Pod with its own lock, and returns it once the controller has released the lock."""
        key = self.unique("key")
        running = self.run_pod(self.hold(key))
        self.kill(running)
        self.assert_released(key)
        return running

    def event_reasons(self, running):
        events = self.cluster.items("events", self.namespace_a, fieldSelector=f"involvedObject.name={running.name}")
        return [event["reason"] for event in events]

    def test_an_orphaned_claim_is_held_but_keeps_no_pod_out(self):
        name, key = self.unique("duplicate"), self.unique("abandoned")
        self.create(pod(name, {}, nodeName="", schedulerName="none"))
        # The API server finds that the name is in use only after the webhook has admitted the Pod.
        self.assertIn("AlreadyExists", self.refusal(pod(name, hook_annotations(LOCK, key))))
        self.assertTrue(self.is_free(key))
        self.assertTrue(self.is_stored(key))

    def test_the_lock_of_a_pod_that_has_finished_is_released_with_an_event(self):
        tidy = self.run_pod(self.hold(self.unique("key"), restartPolicy="Never"))
        finish(tidy)
        killed = self.release_one()
        poll(lambda: "LockReleased" in self.event_reasons(killed), "the release has an event")
        # Events are sent in order. This Pod's sidecar released its own lock.
        self.assertNotIn("LockReleased", self.event_reasons(tidy))


class StoppedWithRedis(Releases, OverlayCase):
    def is_stored(self, key):
        return any(server("EXISTS", f"{self.namespace_a}/{key}") for server in self.hooks[LOCK].redis)


class Stopped(Releases, ChartCase):
    def is_stored(self, key):
        return any(lease["spec"].get("holderIdentity") for lease in self.cluster.leases(LOCK, self.namespace_a, key))

    def test_the_lock_of_a_deleted_pod_is_released_after_its_kubelet_has_ended_it(self):
        key = self.unique("key")
        running = self.run_pod(self.hold(key))
        # The kubelet would let the sidecar release the lock.
        running.fail_node()
        self.cluster.delete("pods", self.namespace_a, running.name)
        self.assertFalse(self.is_free(key))
        self.kill(running)
        self.remove(running)
        self.assert_released(key)

    def test_the_lock_of_a_deleted_unscheduled_pod_is_released(self):
        key = self.unique("key")
        found = self.hold(key, nodeName="", schedulerName="none")
        self.cluster.delete("pods", self.namespace_a, found["metadata"]["name"])
        self.assert_released(key)

    def test_the_lock_of_a_pod_that_its_kubelet_rejects_is_released(self):
        key = self.unique("key")
        self.cluster.report(self.hold(key)["metadata"]["name"], self.namespace_a, {
            "phase": "Failed", "reason": "OutOfcpu", "message": "Pod was rejected: Node didn't have enough resource"})
        self.assert_released(key)

    def test_a_lock_whose_pod_may_still_run_is_kept_until_it_expires(self):
        keys = [self.unique(name) for name in ("forced", "lost", "collected")]
        forced, lost, collected = pods = [self.run_pod(self.hold(key)) for key in keys]
        # A live sidecar would take its lock again, and hide a wrong release.
        for running in pods:
            running.fail_node()
        self.remove(forced)
        self.cluster.delete("pods", self.namespace_a, lost.name)
        # The Pod garbage collector writes this status before it deletes a Pod.
        self.cluster.report(collected.name, self.namespace_a, {"phase": "Failed", "conditions": [
            {"type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC"}]})
        self.remove(collected)
        # The controller works in batches, in the order of its watch. After two later batches it is done with these Pods.
        self.release_one()
        self.release_one()
        self.assertEqual([key for key in keys if self.is_free(key)], [])
