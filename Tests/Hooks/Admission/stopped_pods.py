"""The reaper releases a lock that its sidecar did not release, but only once the Pod has provably stopped.

Leases and claims last an hour here, so only the reaper can have freed a lock.
"""

import time

from api import poll
from cluster import Refused
from fixture import Case
from manifests import LOCK, hook_annotations, pod
from testbed import SOAK

# In seconds: the documented delay of the reaper.
REAPER_DELAY = 2


class LockCase(Case):
    def is_stored(self, key):
        """Returns whether Redis has a lock or a claim for this key."""
        return any(server.has(f"{self.namespace_a}/{key}") for server in self.fixture.hooks[LOCK].redis.values())

    def is_free(self, key):
        """Returns whether a Pod with this key would be admitted now."""
        try:
            self.create(pod(self.unique("next"), hook_annotations(LOCK, key)), dry_run=True)
            return True
        except Refused as refusal:
            self.assertIn("lock already taken", str(refusal))
            return False


class OrphanedClaims(LockCase):
    def test_an_orphaned_claim_is_held_but_keeps_no_pod_out(self):
        name, key = self.unique("duplicate"), self.unique("abandoned")
        self.create(pod(name, {}, nodeName="", schedulerName="none"))
        # The API server finds that the name is in use only after the webhook has admitted the Pod.
        self.assertIn("AlreadyExists", self.refusal(pod(name, hook_annotations(LOCK, key))))
        self.assertTrue(self.is_free(key))
        self.assertTrue(self.is_stored(key))


class Stopped(LockCase):
    def hold(self, key, **spec):
        """Creates a Pod that claims the lock, and returns it once the reaper's watch is running."""
        # The reaper never learns of a Pod that came and went before its first list.
        hook = self.fixture.hooks[LOCK].hook
        found = self.create(pod(self.unique("holder"), hook_annotations(LOCK, key), **spec))
        poll(lambda: hook.metric("reaper_pods"), "the reaper watches Pods")
        self.assertFalse(self.is_free(key))
        return found

    def assert_released(self, key):
        start = time.monotonic()
        poll(lambda: not self.is_stored(key), f"the lock {key} is released")
        self.assertTrue(self.is_free(key))
        if SOAK:
            self.assertLess(time.monotonic() - start, REAPER_DELAY)

    def release_one(self):
        """Kills a Pod with its own lock, and returns it once the reaper has released the lock."""
        key = self.unique("key")
        running = self.run_pod(self.hold(key))
        running.die()
        self.assert_released(key)
        return running

    def event_reasons(self, running):
        events = self.api.items("events", self.namespace_a, fieldSelector=f"involvedObject.name={running.name}")
        return [event["reason"] for event in events]

    def test_the_lock_of_a_pod_that_has_finished_is_released_with_an_event(self):
        tidy = self.run_pod(self.hold(self.unique("key")))
        tidy.finish()
        killed = self.release_one()
        poll(lambda: "LockReleased" in self.event_reasons(killed), "the release has an event")
        # Events are sent in order. This Pod's sidecar released its own lock.
        self.assertNotIn("LockReleased", self.event_reasons(tidy))

    def test_the_lock_of_a_deleted_pod_is_released_after_its_kubelet_has_ended_it(self):
        key = self.unique("key")
        running = self.run_pod(self.hold(key))
        self.api.delete("pods", self.namespace_a, running.name)
        self.assertFalse(self.is_free(key))
        running.die()
        running.remove()
        self.assert_released(key)

    def test_the_lock_of_a_deleted_unscheduled_pod_is_released(self):
        key = self.unique("key")
        found = self.hold(key, nodeName="", schedulerName="none")
        self.api.delete("pods", self.namespace_a, found["metadata"]["name"])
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
            running.stop()
        forced.remove()
        self.api.delete("pods", self.namespace_a, lost.name)
        # The Pod garbage collector writes this status before it deletes a Pod.
        self.cluster.report(collected.name, self.namespace_a, {"phase": "Failed", "conditions": [
            {"type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC"}]})
        collected.remove()
        # The reaper works in batches, in the order of its watch. After two later batches it is done with these Pods.
        self.release_one()
        self.release_one()
        self.assertEqual([key for key in keys if self.is_free(key)], [])
