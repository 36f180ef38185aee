"""Random faults: no overlap, no healthy holder stopped (see fault_log.py), and every key keeps making progress.

The seed fixes the sequence of faults. Which Pod holds a lock at that moment still depends on timing.
"""

import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import os
import random
import threading
import time

from case import is_ready, is_running, require, scenario
from commands import CommandError, wait_until
from fault_log import FaultLog
from installation import LOCK as HOOK
from workloads import EXPIRATION, LOCK_SIDECAR, application, lock

SECONDS = int(os.environ.get("CHAOS_SECONDS") or 600)
# The options of each key's application.
KEYS = {"prompt": "", "lingering": "--linger 2", "stubborn": "--ignore-term"}
CONTENDERS = 3
# A Pod is replaced after this many faults, because the kubelet's back-off doubles with each restart.
FAULTS_PER_POD = 3
# The longest time without any application of a key: an expiration, a stopped kubelet and a back-off, twice over.
LONGEST_GAP = 120
# Faults can hit a holder and its witness together, and the failover then takes this long.
TOLERANCE = 45
# After API server restarts, the watches of Kubernetes' controllers, scheduler and kubelets back off. A ReplicaSet has
# taken 96 s to replace a Pod, and the scheduler another 53 s.
SCHEDULING_TIMEOUT = 240


def has_reached_kubelet(pod):
    return "startTime" in pod["status"]


@dataclasses.dataclass(frozen=True)
class Draw:
    """The random choices of one fault."""

    key: str
    aims_at_holder: bool
    index: int
    seconds: float

    def pick(self, choices):
        return choices[self.index % len(choices)]


class Chaos:
    """Keeps contenders for each key on both nodes, and injects faults, several at a time."""

    def __init__(self, case):
        self.case = case
        self.cluster = case.cluster
        self.log = FaultLog()
        self.injected = collections.Counter()
        # The seconds of each API server outage, and how many began while a webhook was being replaced.
        self.api_outages = []
        self.outages_during_replacement = 0
        self._pods = {key: {} for key in KEYS}
        self._faults_of_pod = collections.Counter()
        self._numbers = itertools.count()
        # Faults of the cluster, and what they need. At most one kubelet, store server and webhook is down at a time.
        kubelet, store, webhook = threading.Lock(), threading.Lock(), threading.Lock()
        self._busy = {self.stop_kubelet: kubelet, self.delete_webhook: webhook} | {
            "redis": {self.kill_redis: store},
            "etcd": {self.kill_etcd_leader: store, self.kill_etcd_follower: store},
            "leases": {self.kill_webhook: webhook, self.pause_api_server: store, self.kill_api_server: store},
        }[self.cluster.hooks.store]

    def add_contender(self, key, node):
        name = f"{key}-{next(self._numbers)}"
        annotations = lock(key, outage_tolerance=TOLERANCE if self.case.cluster.hooks.store == "leases" else None)

        def create():
            self.case.create(name, application(KEYS[key], key=key), annotations=annotations, node=node,
                             terminationGracePeriodSeconds=5)
            return True

        # A request can reach a webhook Pod that is being deleted. A controller would try again, too.
        wait_until(f"the admission of {name}", create, timeout=60, interval=1)
        self.case.wait_for_pod(name, "to reach its kubelet", has_reached_kubelet, timeout=SCHEDULING_TIMEOUT)
        self._pods[key][name] = self.case.wait_for_pod(
            name, "to start", lambda pod: is_running(pod, LOCK_SIDECAR), timeout=90)

    def run(self):
        generator = random.Random(self.case.seed)
        faults = [self.cut_off, self.cut_off, self.cut_off_briefly, self.kill_sidecar, self.kill_sidecar,
                  self.kill_application, self.delete, self.force_delete, *self._busy]
        with concurrent.futures.ThreadPoolExecutor(max_workers=32) as pool:
            futures, elapsed = [], 0
            while elapsed < SECONDS:
                draw = Draw(key=generator.choice(list(KEYS)), aims_at_holder=generator.random() < 0.75,
                            index=generator.randrange(600), seconds=generator.uniform(5, 20))
                futures.append(pool.submit(self._inject, generator.choice(faults), draw))
                pause = generator.uniform(2, 6)
                self.case.sleep(pause)
                elapsed += pause
        for future in futures:
            future.result()

    def _inject(self, fault, draw):
        if busy := self._busy.get(fault):
            if busy.acquire(blocking=False):
                self.injected[fault.__name__] += 1
                try:
                    fault(draw)
                finally:
                    busy.release()
        elif pods := dict(self._pods[draw.key]):
            holders = [run.pod for run in self.case.history(draw.key).since(time.time() - 1) if run.pod in pods]
            name = holders[0] if holders and draw.aims_at_holder else draw.pick(list(pods))
            self._faults_of_pod[name] += 1
            if self._faults_of_pod[name] > FAULTS_PER_POD:
                fault = self.delete
            self.injected[fault.__name__] += 1
            fault(draw.key, name, pods[name])

    # Faults of one Pod

    def cut_off(self, key, name, pod, seconds=EXPIRATION + 5):
        outage = self.log.outage(name, self.case.note(f"cut {name} off for {seconds} s"))
        try:
            with self.cluster.partitioned(pod):
                self.case.sleep(seconds)
        except (CommandError, TimeoutError):
            if name in self._pods[key]:  # Otherwise another fault has deleted the Pod.
                raise
        outage.end = time.time()

    def cut_off_briefly(self, key, name, pod):
        self.cut_off(key, name, pod, seconds=2)

    def kill_sidecar(self, key, name, pod):
        for sidecar in self.cluster.processes(pod, LOCK_SIDECAR)[:1]:
            outage = self.log.outage(name, self.case.note(f"kill the sidecar of {name}"))
            sidecar.signal()
            self.case.wait(f"the sidecar of {name} to be back", lambda: name not in self._pods[key] or (
                self.cluster.processes(pod, LOCK_SIDECAR)[:1] not in ([], [sidecar])), timeout=120, interval=0.5)
            outage.end = self.case.note(f"the sidecar of {name} is back")

    def kill_application(self, key, name, pod):
        for process in self.cluster.processes(pod, "app"):
            with contextlib.suppress(CommandError):  # The process has already exited.
                if process.status()["Name"] == "beat":
                    start = self.case.note(f"kill the application of {name}")
                    process.signal()
                    self.log.killed(name, start, time.time())

    def delete(self, key, name, pod, *options):
        if self._pods[key].pop(name, None):
            self.log.deleted(name, self.case.delete(name, *options))
            self.add_contender(key, pod["spec"]["nodeName"])

    def force_delete(self, key, name, pod):
        self.delete(key, name, pod, "--force", "--grace-period=0")

    # Faults of the cluster

    def stop_kubelet(self, draw):
        node = draw.pick(self.cluster.nodes)
        self.case.note(f"stop the kubelet of {node} for {draw.seconds:.0f} s")
        self.cluster.stop_kubelet(node)
        try:
            self.case.sleep(draw.seconds)
        finally:
            self.cluster.start_kubelet(node)
        self.case.sleep(15)

    def kill_redis(self, draw):
        self._kill_store_server(self.cluster.get("pod", f"{HOOK}-redis-{draw.pick(range(3))}", HOOK), draw.seconds)

    def kill_etcd_leader(self, draw):
        self._kill_store_server(self.cluster.hooks.members()[0], draw.seconds)

    def kill_etcd_follower(self, draw):
        self._kill_store_server(draw.pick(self.cluster.hooks.members()[1:]), draw.seconds)

    def _kill_store_server(self, pod, seconds):
        name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        self.case.note(f"kill {name}")
        self.cluster.processes(pod, pod["spec"]["containers"][0]["name"])[0].signal()
        self.case.sleep(seconds)
        # A new Pod has no back-off, and may have another address.
        self.cluster.kubectl("delete", "pod", name, f"--namespace={namespace}")
        self.case.wait(f"{name} to be back", lambda: (new := self.cluster.get("pod", name, namespace)) and is_ready(new),
                       timeout=120)
        # Sidecars reconnect, and their renewals put the locks on a Redis server again.
        self.case.sleep(EXPIRATION)

    def _interrupt_api_server(self, outage, seconds):
        self.outages_during_replacement += self._busy[self.delete_webhook].locked()
        with outage as start:
            self.case.sleep(seconds)
        end = time.time()
        self.log.store_outage(start, end)
        self.api_outages.append(end - start)

    def pause_api_server(self, _):
        self._interrupt_api_server(self.case.api_server_paused(), seconds=2)

    def kill_api_server(self, _):
        self._interrupt_api_server(self.case.api_server_killed(), seconds=0)
        # A slow restart excuses every stop, so it must be rare.
        self.case.sleep(4 * EXPIRATION)

    def delete_webhook(self, draw):
        self._replace_webhook(draw.pick(self.cluster.hooks.webhooks()))

    def kill_webhook(self, draw):
        pod = draw.pick(self.cluster.hooks.webhooks())
        self.case.note(f"kill {pod['metadata']['name']}")
        self.cluster.processes(pod, "webhook")[0].signal()
        self.case.sleep(draw.seconds)
        # A new Pod has no back-off.
        self._replace_webhook(pod)

    def _replace_webhook(self, pod):
        name = pod["metadata"]["name"]
        self.case.note(f"delete {name}")
        self.cluster.kubectl("delete", "pod", name, f"--namespace={HOOK}", "--wait=false")

        def both_are(condition):
            return [condition(new) and new["metadata"]["name"] != name
                    for new in self.cluster.hooks.webhooks()] == [True, True]

        self.case.wait(f"the replacement of {name} to reach its kubelet", lambda: both_are(has_reached_kubelet),
                       timeout=SCHEDULING_TIMEOUT)
        self.case.wait(f"the replacement of {name} to be ready", lambda: both_are(is_ready), timeout=120)


@scenario(alone=True, limit=SECONDS + 660)
def random_faults(case):
    chaos = Chaos(case)
    for key, number in itertools.product(KEYS, range(CONTENDERS)):
        chaos.add_contender(key, case.cluster.nodes[number % 2])
    chaos.run()
    case.cleanup.callback(case.cluster.hooks.wait_for_routing)
    # A fault can stop a holder for up to an expiration after it began.
    case.sleep(EXPIRATION)
    ended = time.time()

    stops, gaps = 0, []
    for key in KEYS:
        case.wait_for_heartbeat(key=key, timeout=LONGEST_GAP)
        history = case.history(key)
        history.require_no_overlap(pods=1)
        stopped = [run for run in history.runs if run.end < ended]
        unexplained = [f"{run.pod} at {run.end - case.started:.2f}" for run in stopped if not chaos.log.explains(run)]
        require(not unexplained, f"healthy holders were stopped: {', '.join(unexplained)}")
        for earlier, later in itertools.pairwise(history.runs):
            require(earlier.pod == later.pod or (earlier.fencing_token or 0) < (later.fencing_token or 0),
                    f"the fencing token did not grow from {earlier} to {later}")
        stops += len(stopped)
        gaps += history.gaps()
    require(gaps, "no fault stopped a holder; increase CHAOS_SECONDS")
    require(max(gaps) <= LONGEST_GAP, f"a key had no application for {max(gaps):.0f} s")
    faults = ", ".join(f"{count} {name.replace('_', ' ')}" for name, count in chaos.injected.most_common())
    if chaos.api_outages:
        faults += (f"; API server outages of {', '.join(f'{seconds:.1f}' for seconds in sorted(chaos.api_outages))} s,"
                   f" {chaos.outages_during_replacement} of them during a webhook replacement")
    return (f"seed {case.seed}: overlap 0, {stops} stops, none of a healthy holder, longest gap {max(gaps):.1f} s"
            f" ({faults})")
