"""How soon a lock is free whose Pod's sidecar did not give it back: at once where nothing can run any more, and else when
its lease ends."""

import concurrent.futures
import time

from manifests import LOCK, guards, pod
from servers import until
from stage import Case

# Seconds: what the README promises, and how long a request to create a Pod may take.
SOON, REQUEST = 2, 60
LEASE = 15


class Stopped(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        hook = cls.stage.hooks[LOCK].hook
        until(lambda: hook.metric("reaper_leading") == 1, "the webhook looks after Pods")
        cls.pool = concurrent.futures.ThreadPoolExecutor()
        cls.addClassCleanup(cls.pool.shutdown)
        # It takes a minute, in which the other tests run.
        cls.abandoned = cls.pool.submit(cls().abandon)

    def runTest(self):
        """For an instance that is no test."""

    def is_free(self, key):
        """Whether a Pod of this key would be admitted now."""
        status, found = self.api.ask("POST", f"{self.api.path('pods', self.home)}?dryRun=All",
                                     pod(self.unique("next"), guards(LOCK, key)))
        self.assertIn(status, (201, 403), found)
        return status == 201

    def wait(self, key, start, limit=REQUEST):
        """Seconds from the start until the lock of this key is free."""
        until(lambda: self.is_free(key), f"the lock {key} is free", limit)
        return time.monotonic() - start

    def abandon(self):
        """A Pod that something refuses after the webhook has admitted it: another has its name."""
        name, key = self.unique("twin"), self.unique("key")
        status, found = self.api.ask("POST", self.api.path("pods", self.home), pod(name, {}))
        self.assertEqual(status, 201, found)
        start = time.monotonic()
        status, found = self.api.ask("POST", self.api.path("pods", self.home), pod(name, guards(LOCK, key)))
        self.assertEqual((status, found["reason"]), (409, "AlreadyExists"))
        self.assertFalse(self.is_free(key))
        return self.wait(key, start, 2 * REQUEST)

    def test_a_claim_whose_pod_never_came_is_free_after_a_minute(self):
        took = self.abandoned.result()
        self.assertGreater(took, REQUEST - 1)
        # A question that finds no time on this machine is asked again seconds later. Without the reaper it is 120 s.
        self.assertLess(took, REQUEST + 30)

    def hold(self, **more):
        """A Pod that has the lock of a key of its own, and that key."""
        key = self.unique("key")
        return self.run_pod(self.create(pod(self.unique("holder"), guards(LOCK, key, **more)))), key

    def assert_soon(self, stop):
        """`stop` says how long a lock took. Other work on this machine may be in the way, but not each time."""
        times = []
        while not times or min(times) >= SOON:
            self.assertLess(len(times), 3, times)
            times.append(stop())

    def test_the_lock_of_a_pod_that_has_finished_is_free_soon(self):
        def finish():
            running, key = self.hold()
            running.die()
            return self.wait(key, time.monotonic())

        self.assert_soon(finish)

    def test_the_lock_of_a_deleted_pod_is_free_soon_after_its_kubelet_has_ended_it(self):
        def delete():
            running, key = self.hold()
            self.cluster.kubectl("delete", "pod", running.name, "--wait=false", namespace=self.home)
            self.assertFalse(self.is_free(key))
            running.die()
            start = time.monotonic()
            running.remove()
            return self.wait(key, start)

        self.assert_soon(delete)

    def test_the_lock_of_a_pod_that_no_node_had_is_free_soon(self):
        def delete():
            key = self.unique("key")
            found = self.create(pod(self.unique("unbound"), guards(LOCK, key), nodeName="", schedulerName="nobody"))
            self.assertFalse(self.is_free(key))
            self.cluster.kubectl("delete", "pod", found["metadata"]["name"], "--wait=false", namespace=self.home)
            return self.wait(key, time.monotonic())

        self.assert_soon(delete)

    def test_the_lock_of_a_pod_that_its_kubelet_does_not_take_is_free_soon(self):
        def refuse():
            key = self.unique("key")
            found = self.create(pod(self.unique("refused"), guards(LOCK, key)))
            self.assertFalse(self.is_free(key))
            self.cluster.report(found["metadata"]["name"], self.home, {
                "phase": "Failed", "reason": "OutOfcpu", "message": "Pod was rejected: Node didn't have enough resource"})
            return self.wait(key, time.monotonic())

        self.assert_soon(refuse)

    def test_a_lock_whose_pod_may_still_run_is_kept_until_its_lease_ends(self):
        forced, lost, collected = held = [self.hold(expiration=str(LEASE)) for _ in range(3)]
        # What a node does that nobody hears from is not known. Here its sidecars are dead, or they would renew.
        for running, _ in held:
            running.stop()
        start = time.monotonic()
        forced[0].remove()
        self.cluster.kubectl("delete", "pod", lost[0].name, "--wait=false", namespace=self.home)
        # What the Pod garbage collector writes before it deletes.
        self.cluster.report(collected[0].name, self.home, {"phase": "Failed", "conditions": [
            {"type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC"}]})
        collected[0].remove()
        times = list(self.pool.map(lambda each: self.wait(each[1], start), held))
        # The last renewal was a third of the lease ago at most, or little more.
        self.assertGreater(min(times), LEASE / 2, times)
