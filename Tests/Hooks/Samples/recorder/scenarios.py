"""What the Pods do while the samples are recorded. The helpers are those of Tests/Hooks/Pods in the release's checkout."""

import base64
import collections
import contextlib
import json
import re
import socket
import time
import urllib.parse

import redis

from etcd_server import EtcdServer
from local_cluster import LOCK
from pod_kinds import wait_for_tokens
from queued_jobs import IMPATIENT, JobHelpers
from recording_proxy import Recorder
from redis_topologies import Server
from rollouts import Deployment
from sample_files import grants_of, without_noise
from scenario import SHORT, Scenario, token_of
from suite import Installation
from testbed import eventually

PODS = "/api/v1/namespaces/default/pods"
EXPIRATION = 2 * SHORT
# Without a witness, each renewal is a write.
NO_WITNESS = {"outage-tolerance": 0}


def is_ready(pod):
    return any((each["type"], each["status"]) == ("Ready", "True") for each in pod["status"].get("conditions", []))


class Recording(Installation):
    def __init__(self):
        super().__init__()
        self.samples = collections.defaultdict(dict)


class OnLeases(Recording):
    def start_store(self):
        self.recorder = Recorder(self.cluster)
        return {}

    def entries(self, hook):
        return [{"key": key} for key, lease in self.recorder.list_leases(hook).items() if grants_of(lease)]


class OnRedis(Recording):
    def start_store(self):
        self.server = self.enter_context(Server("--appendonly", "yes", "--appendfsync", "always"))
        return {"type": "redis", "addresses": [self.cluster.network.expose(self.server.port).address]}

    def entries(self, hook):
        # The chart gives the semaphores a database of their own.
        with redis.Redis("127.0.0.1", self.server.port, db=0 if hook == LOCK else 1, decode_responses=True, protocol=2) as client:
            client.response_callbacks.clear()
            reads = {"string": lambda key: [client.get(key)], "hash": client.hgetall,
                     "zset": lambda key: client.execute_command("ZRANGE", key, 0, -1, "WITHSCORES")}
            types = {key: client.type(key) for key in sorted(client.keys())}
            return [{"key": key, "type": kind, "value": reads[kind](key)} for key, kind in types.items() if kind in reads]

    def wakeup_list(self, claim_id):
        with socket.create_connection(("127.0.0.1", self.server.port), timeout=120) as monitor:
            monitor.sendall(b"MONITOR\r\n")
            return next(found[1] for line in monitor.makefile()
                        if (found := re.search(rf'"B[LR]POP" "([^"]*{claim_id})"', line, re.IGNORECASE)))


class OnEtcd(Recording):
    def start_store(self):
        self.server, expose = self.enter_context(EtcdServer()), self.cluster.network.expose
        return {"type": "etcd", "addresses": [expose(self.server.port).address],
                "queueAddress": expose(self.enter_context(Server()).port).address}

    def entries(self, _):
        found = json.loads(self.server.etcdctl("get", "", "--prefix", "--write-out", "json")).get("kvs", [])
        return [{"key": base64.b64decode(each["key"]).decode(), "value": [base64.b64decode(each.get("value", "")).decode()]}
                for each in found]


class Steps(JobHelpers, Scenario):
    """The steps that all stores share. A key's name ends in `lock` or `permit`."""

    def setUp(self):
        super().setUp()
        self.samples = self.installation.samples[self.hook]
        self.is_lock = self.hook == LOCK
        self.resource = "lock" if self.is_lock else "permit"
        self.key_prefix = self.webhook().container("webhook").environment.get("KEY_PREFIX", "")

    def use_key(self, name):
        self.key = f"{name}-{self.resource}"

    def use_unusual_key(self):
        """The slash, the space and the dollar sign are each escaped somewhere."""
        self.key = f"jobs/{self.resource} $1"

    def failing_holder(self):
        pod = self.create(self.manifest("failing", {"containers": [self.application(then="exit 1")]}))
        pod.pod.backoff = 3600
        eventually(lambda: self.mark_of(pod.path, "condition") == "failing", "the Pod is labelled as failing")
        return pod

    def wait_for_notice(self, kind, subject=""):
        """Returns the store's entry for a notice."""
        def is_notice(entry):
            name = urllib.parse.unquote(entry["key"]).removeprefix(self.key_prefix)
            return name.startswith(f"_notice.default/{kind}/{subject}")

        return eventually(lambda: next(filter(is_notice, self.installation.entries(self.hook)), None), f"{kind} is posted")

    def release_a_version_that_crashes(self):
        """Returns the key of a new Deployment, and the entry of the notice that its second revision has failed."""
        self.use_key("crashing")
        deployment = Deployment(self, [self.hook], 1)
        deployment.release("crash")
        return deployment.key, self.wait_for_notice("failed")


class StoreScenarios(Steps):
    """Fills redis.json or etcd.json."""

    def state(self, holder, waiter=None):
        entries = [entry for entry in self.installation.entries(self.hook) if self.key in urllib.parse.unquote(entry["key"])]

        def description(stored):
            name = stored["metadata"]["name"]
            text = next(found[0] for entry in entries for value in entry["value"]
                        if (found := re.search(rf'\S+ \{{"pod":"{name}".*', value)))
            if text.startswith("- "):
                return {"pod": name, "text": text}
            return {"pod": name, "podUID": stored["metadata"]["uid"], "text": text,
                    "claimID": stored["metadata"]["labels"][f"{self.hook}.kaidotio.github.io/lock-id"]}

        return {"time": int(time.time()), "key": f"default/{self.key}", "token": token_of(holder).replace("$$", "$"),
                "holder": description(holder), **({"waiter": description(waiter)} if waiter else {}), "entries": entries}

    def keep_notice(self, kind, entry, subject="", key=None):
        self.samples.setdefault("notices", []).append(
            {"kind": kind, "key": f"default/{key or self.key}", "podUID": subject, "entry": entry})

    def test_a_claim_becomes_a_holder_with_a_waiter(self):
        self.use_unusual_key()
        stored = self.admit(self.manifest("holder", expiration=EXPIRATION))
        self.samples["keyPrefix"] = self.key_prefix
        self.samples["claimed"] = self.state(stored)
        holder = self.start(stored).wait_for_start()
        waiter = self.waiter()
        holder.wait_for_renewals()
        self.samples["held"] = self.state(stored, waiter.object)
        if isinstance(self.installation, OnRedis):
            self.samples["wakeupList"] = self.installation.wakeup_list(self.samples["held"]["waiter"]["claimID"])

    def test_a_pod_is_refused_beside_a_failing_holder(self):
        self.use_key("failing")
        self.failing_holder()
        self.refusal()
        self.keep_notice("refused", self.wait_for_notice("refused", self.key))

    def test_a_holder_loses_its_kubelet_and_is_deleted(self):
        self.use_key("stranded")
        holder = self.holder(spec={"terminationGracePeriodSeconds": 1})
        holder.stop_kubelet()
        self.keep_notice("stranded", self.wait_for_notice("stranded", holder.uid), holder.uid)
        self.api.request("DELETE", holder.path)
        self.keep_notice("overdue", self.wait_for_notice("overdue", holder.uid), holder.uid)

    def test_a_revision_fails(self):
        key, entry = self.release_a_version_that_crashes()
        # In etcd, the key ends with a lease ID, and slashes in the subject are escaped.
        name = entry["key"] if isinstance(self.installation, OnRedis) else urllib.parse.unquote(entry["key"].rpartition("/")[0])
        self.keep_notice("failed", entry, name.partition("/failed/")[2], key)


class LeaseScenarios(Steps):
    """Fills objects.json, and causes the requests and the Leases that the recorder keeps."""

    def setUp(self):
        super().setUp()
        self.recorder = self.installation.recorder
        self.renewal = "locks/extend" if self.is_lock else "permits/heartbeat"
        wait_for_tokens(self.webhook())

    def keep(self, name, path, condition=lambda _: True):
        self.samples[name] = without_noise(
            eventually(lambda: condition(found := self.read(path)) and found, f"{path} can be the sample {name}"))

    def keep_pod_of(self, name, workload, condition=lambda _: True):
        """Keeps the first Pod of a workload that meets the condition, and returns its path."""
        pods = f"{PODS}?labelSelector=app={workload.rpartition('/')[2]}"
        found = eventually(lambda: next(filter(condition, self.read(pods)["items"]), None), f"{workload} has the sample {name}")
        self.samples[name] = without_noise({"kind": "Pod", "apiVersion": "v1"} | found)
        return f"{PODS}/{found['metadata']['name']}"

    def has_label(self, name, value):
        return lambda found: found["metadata"].get("labels", {}).get(f"{self.hook}.kaidotio.github.io/{name}") == value

    def wait_for_request(self, pod, name):
        pod.wait_until(lambda: self.recorder.has(name, pod), f"its sidecar has sent {name}")

    @contextlib.contextmanager
    def failing_requests(self, pod, *paths):
        self.recorder.failing[pod.uid] = paths
        yield
        del self.recorder.failing[pod.uid]

    def release_by_command(self, holder):
        self.command("release", f"default/{self.key}", *(["--force"] if self.is_lock else ["--value", token_of(holder.object)]))

    def test_a_waiter_takes_over(self):
        self.use_unusual_key()
        holder = self.start(self.admit(self.manifest("holder", expiration=EXPIRATION))).wait_for_start()
        waiter = self.waiter(expiration=EXPIRATION)
        self.waiter().delete()
        if self.is_lock:
            self.wait_for_request(holder, "locks/promise, given")
        holder.wait_for_renewals()
        self.keep("holder", holder.path, is_ready)
        eventually(lambda: any(len(each.pieces or []) >= 4 and each.hook == self.hook for each in self.recorder.exchanges),
                   "a watch has had three keepalives")
        holder.delete()
        waiter.wait_for_start().crash_sidecar()
        self.wait_for_request(waiter, "locks/promise" if self.is_lock else "permits/list, found")
        waiter.delete()

    def test_a_failing_holder_gives_way(self):
        self.use_key("failing")
        pod = self.failing_holder()
        self.keep("failing", pod.path)
        self.wait_for_request(pod, "locks/inspect" if self.is_lock else "permits/counts")
        self.refusal()
        pod.wait_for_log("giving way")
        self.wait_for_request(pod, f"{self.resource}s/release")

    def test_a_failing_holder_whose_other_requests_fail_reads_notices(self):
        self.use_key("unread")
        pod = self.failing_holder()
        with self.failing_requests(pod, "/v1/locks/inspect", "/v1/permits/counts"):
            self.wait_for_request(pod, "notices/read, refused, not posted")
            self.refusal()
            self.wait_for_request(pod, "notices/read, refused, posted")

    def test_a_holder_and_a_waiter_lose_their_kubelets_and_are_deleted(self):
        self.use_key("stranded")
        spec = {"terminationGracePeriodSeconds": 1}
        holder, waiter = self.holder(spec=spec, expiration=EXPIRATION), self.waiter(spec)
        for pod in holder, waiter:
            pod.stop_kubelet()
        self.wait_for_request(holder, "locks/promise, given, stranded" if self.is_lock else f"{self.renewal}, alive, stranded")
        self.api.request("DELETE", waiter.path)
        self.wait_for_notice("overdue", waiter.uid)
        self.wait_for_request(waiter, f"{'locks/acquire' if self.is_lock else 'permits/join'}, refused with 403")
        self.api.request("DELETE", holder.path)
        self.wait_for_request(holder, f"{self.renewal}, {'granted' if self.is_lock else 'alive'}, overdue")

    def test_an_overdue_holder_that_has_no_report_reads_its_notice(self):
        self.use_key("overdue")
        holder = self.holder(spec={"terminationGracePeriodSeconds": 1})
        with self.failing_requests(holder, f"/v1/{self.renewal}", "/v1/permits/counts"):
            holder.stop_kubelet()
            self.api.request("DELETE", holder.path)
            self.wait_for_request(holder, "notices/read, overdue, posted")

    def test_a_holder_loses_its_grant_to_a_waiter(self):
        self.use_key("lost")
        self.may_overlap = True
        holder = self.holder(expiration=EXPIRATION, **NO_WITNESS if self.is_lock else {})
        waiter = self.waiter()
        with self.failing_requests(holder, f"/v1/{self.renewal}", "/apis"):
            self.release_by_command(holder)
            waiter.wait_for_start()
        self.wait_for_request(holder, f"{self.renewal}, {'taken' if self.is_lock else 'lost'}")

    def test_a_holder_with_data_returns_only_as_the_last_holder(self):
        if not self.is_lock:
            return
        self.use_key("kept")
        self.may_overlap = True
        app = self.application() | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
        holder = self.holder(spec={"containers": [app], "volumes": [{"name": "data", "emptyDir": {}}]},
                             expiration=EXPIRATION, **NO_WITNESS)
        self.release_by_command(holder)
        self.wait_for_request(holder, "locks/acquire, granted, as the last holder")
        self.waiter()
        self.release_by_command(holder)
        self.wait_for_request(holder, "locks/acquire, outdated")
        self.keep("outdated", holder.path, lambda found: '"exitCode": 43' in json.dumps(found["status"]))

    def test_a_holder_without_its_webhook_writes_its_lease(self):
        self.use_key("direct")
        holder = self.holder(expiration=EXPIRATION, **NO_WITNESS if self.is_lock else {})
        holder.wait_for_renewals()
        with self.failing_requests(holder, "/v1/"):
            if self.is_lock:
                holder.wait_for_renewals()
            holder.delete()
        self.assert_released(holder)

    def test_a_job_and_a_pod_wait_behind_a_job(self):
        self.use_key("queue")
        started = self.job("started")
        running = self.pod_of(started)
        self.keep("startedJob", started, self.has_label("queue", "started"))
        self.keep("startedJobPod", running.path, is_ready)
        gated = self._store(self.manifest("gated", self.task("gated"), policy="wait"))["metadata"]["name"]
        self.addCleanup(self.api.request, "DELETE", f"{PODS}/{gated}")
        job = self.job("waiting")
        for name, path in ("gated", f"{PODS}/{gated}"), ("job", job):
            self.wait_until_told(path, running)
            self.keep(name, path)

    def test_an_admitted_job_has_no_node(self):
        self.use_key("admitted")
        job = self.job("admitted", {"schedulerName": "none"})
        self.keep_pod_of("admittedJobPod", job, lambda found: not found["spec"].get("schedulingGates"))
        self.keep("admittedJob", job, self.has_label("queue", "admitted"))

    def test_a_job_is_overtaken_and_withdrawn(self):
        # On a busy machine, the notice can expire before the sidecar reads it.
        self.assertTrue(any(self.withdraw_a_job(f"withdrawn-{attempt}") for attempt in range(5)))

    def withdraw_a_job(self, name):
        """Returns whether the sidecar of the Job's Pod has read its notice."""
        self.use_key(name)
        job = self.job("overtaken", {"nodeName": "slow-node"}, **IMPATIENT)
        path = self.keep_pod_of("withdrawnJobPod", job)
        self.addCleanup(self.api.request, "DELETE", path, {"gracePeriodSeconds": 0})
        unlabelled = self.read(path)
        following = self.job("next", {"schedulerName": "none"})
        self.keep("withdrawnJobPod", path, self.has_label("condition", "withdrawn"))
        for each in job, following:
            self.api.request("DELETE", each, {"propagationPolicy": "Background"})
        # A kubelet that has not seen the label starts the Pod, so only the notice stops it.
        pod = self.start_before_deletion(unlabelled)
        self.recorder.late_pods.append(pod.pod)
        with contextlib.suppress(AssertionError):
            return eventually(lambda: self.recorder.has("notices/read, stranded, posted", pod), "it reads", timeout=30)

    def test_a_new_revision_without_its_image_is_deferred(self):
        self.use_key("rollout")
        deployment = Deployment(self, [self.hook], 1)
        deployment.release("wrong-image")
        self.keep_pod_of("deferred", deployment.path, lambda found: "ErrImagePull" in json.dumps(found["status"]))

    def test_a_revision_fails(self):
        self.release_a_version_that_crashes()

    def test_an_adoption_starts_with_a_placeholder(self):
        self.use_key("adopted")
        deployment = Deployment(self, [self.hook], 1, is_guarded=False)
        # The placeholder stays while its image is missing.
        deployment.release("wrong-image")
        annotation = f"{self.hook}.kaidotio.github.io/placeholder"
        self.keep_pod_of("placeholder", deployment.path, lambda found: annotation in found["metadata"].get("annotations", {})
                         and "ErrImagePull" in json.dumps(found["status"]))
