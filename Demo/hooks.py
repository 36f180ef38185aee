"""`make demo`: installs the chart into a local cluster, runs the examples, and injects failures.

The API server, etcd, the controllers, Helm, the webhooks, the sidecars and the supervisors are real, and the
locks are Leases. Only the nodes are simulated: Tests/Support/python/local_cluster runs containers as processes.
"""

import json
import pathlib
import re
import signal
import sys
import textwrap
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "Tests/Support/python"))

import http_client
from local_cluster import LOCK, SEMAPHORE, LocalCluster
from testbed import ROOT, eventually
from timeline import FENCED, Timeline

# In seconds. These are unrealistically short, to keep the demo quick.
EXPIRATION = 12
STALE_THRESHOLD = 5


class Demo:
    def __init__(self, cluster):
        self.cluster, self.timeline, self.tokens = cluster, Timeline(cluster.kubelet), {}
        self.seen = 0

    def run(self):
        self.deployments()
        self.release()
        self.standby()
        self.jobs()
        self.semaphore()
        self.outage()
        title("Summary")
        for key in "writer", "release", "standby", "ledger":
            tokens = self.tokens.get(key, [])
            self.check(not self.timeline.overlaps(key) and len(tokens) >= 2 and tokens == sorted(set(tokens)),
                       f'the Pods of "{key}" never overlapped, and their fencing tokens rose: {tokens}')
        title("When each application ran")
        for line in self.timeline.lines():
            print(f"  {line}")

    def deployments(self):
        title(f'The Deployments blue and green share the key "writer" (expiration: {EXPIRATION} s)')
        self.apply(LOCK, "deployment", "blue")
        blue = self.next_holder("gets the lock and runs")
        self.apply(LOCK, "deployment", "green")
        self.show_refusal("green")
        self.show("locks", "Running", blue.name, " 1 ")

        self.sidecar(blue).process.kill()
        self.say(f"the sidecar of {blue.name} crashes (SIGKILL)")
        blue.wait_until(lambda: self.sidecar(blue).starts == 2 and self.grant(blue)["held"], "the sidecar is back")
        self.check(not blue.containers[-1].exits, "the sidecar restarts and keeps the lock; the application never stopped")

        self.kubectl("scale", "deployment/blue", "--replicas=0")
        green = self.next_holder(f"starts after {blue.name} has exited")
        time.sleep(1)
        green.fail_node()
        failed = self.say(f"the node of {green.name} fails without warning")
        self.kubectl("scale", "deployment/blue", "--replicas=1")
        self.next_holder("runs, once the lock has expired and its ReplicaSet has retried", since=failed)
        time.sleep(1)
        self.kubectl("delete", "deployment", "blue", "green")

    def release(self):
        title('The Deployment blue, with the key "release", gets a wrong image, a good one, and then a command that crashes')
        self.apply(LOCK, "deployment", "blue", {"key: writer": "key: release"})
        old = self.next_holder("gets the lock and runs")
        self.kubectl("set", "image", "deployment/blue", "*=busybox:missing")
        broken = eventually(lambda: (pod := self.cluster.kubelet.pods[-1]) is not old and pod, "the release has a Pod")
        broken.wait_until(lambda: "ErrImagePull" in str(broken.object["status"]), "its pull has failed")
        time.sleep(2)
        self.check(old.containers[-1].runs_application, f"{broken.name} cannot pull its image, so {old.name} runs on")
        self.kubectl("set", "image", "deployment/blue", "*=busybox:1.38")
        good = self.next_holder(f"has its image, so {old.name} is ended, and the new Pod runs")
        self.kubectl("rollout", "status", "deployment/blue")
        command = [{"op": "replace", "path": "/spec/template/spec/containers/0/command", "value": ["false"]}]
        self.kubectl("patch", "deployment/blue", "--type=json", f"--patch={json.dumps(command)}",
                     shown="patch deployment/blue …  # command: [false]")
        good.wait_until_ended()
        ended = self.say(f"{good.name} is ended for a Pod that keeps crashing, and the Deployment gets an Event:")
        quote(eventually(lambda: self.event("RevisionFailed", "blue"), "the revision has failed"))
        # The timeline catches only some of the short runs of the Pod that crashes.
        revision = good.labels["pod-template-hash"]
        self.seen = eventually(lambda: [index for index, run in enumerate(self.timeline.runs) if index >= self.seen
                                        and run.pod.labels["pod-template-hash"] == revision], "the release falls back")[0]
        fresh = self.next_holder("runs the previous revision again", since=ended)
        self.show("locks", "Running", fresh.name)
        time.sleep(1)
        self.kubectl("delete", "deployment", "blue")

    def standby(self):
        title('The same Deployments share the key "standby", with policy: wait')
        policy = {"key: writer": f"key: standby\n        {LOCK}.kaidotio.github.io/policy: wait"}
        self.apply(LOCK, "deployment", "blue", policy)
        blue = self.next_holder("gets the lock and runs")
        self.apply(LOCK, "deployment", "green", policy)
        green = eventually(lambda: (pod := self.cluster.kubelet.pods[-1]) is not blue and pod, "green has a Pod")
        self.wait_until_queued(green)
        self.check(not green.containers[-1].runs_application, f"{green.name} is admitted too, and waits as a standby")

        self.sidecar(blue).process.freeze()
        self.say(f"the sidecar of {blue.name} freezes (SIGSTOP) and stops renewing the lock")
        fenced = self.show_fencing(blue, "is stopped before its lock expires")
        self.next_holder("takes over, once the lock has expired", since=fenced)
        self.sidecar(blue).process.resume()
        self.wait_until_queued(blue)
        self.check(not blue.containers[-1].runs_application, f"the sidecar resumes, and {blue.name} is now the standby")
        self.kubectl("scale", "deployment/green", "--replicas=0")
        self.next_holder(f"runs again after {green.name} has exited")
        time.sleep(1)
        self.kubectl("delete", "deployment", "blue", "green")

    def jobs(self):
        title('The Jobs import and export share the key "ledger"')
        shorter = {"sleep 15": "sleep 5"}
        self.apply(LOCK, "job", "import", shorter)
        first = self.next_holder("gets the lock and runs")
        self.apply(LOCK, "job", "export", shorter)
        export = self.cluster.api.request("GET", "/apis/batch/v1/namespaces/default/jobs/export")[1]
        self.check(export["spec"]["suspend"], "export is suspended, so it has no Pod while it waits")
        second = self.next_holder(f"starts after {first.name} has completed")
        second.wait_until_ended()
        self.check(first.phase == second.phase == "Succeeded", "both Jobs have succeeded")

    def semaphore(self):
        title(f'The Deployment renderer wants 3 Pods, but the key "licence" has 2 permits '
              f"(policy: wait, stale threshold: {STALE_THRESHOLD} s)")
        # A ReplicaSet whose Pod is refused can back off for minutes, so the third Pod waits instead.
        self.apply(SEMAPHORE, "deployment", "renderer",
                   {"key: licence": f"key: licence\n        {SEMAPHORE}.kaidotio.github.io/policy: wait"})
        frozen, dying = (self.next_holder("gets a permit and runs") for _ in range(2))
        third = eventually(lambda: next((pod for pod in self.cluster.kubelet.pods
                                         if "waiting for a permit" in self.sidecar(pod).output
                                         and pod not in (frozen, dying)), None), "the third Pod waits")
        self.say(f"{third.name} waits for a permit")
        self.sidecar(frozen).process.freeze()
        self.say(f"the sidecar of {frozen.name} freezes (SIGSTOP); its application keeps running")
        self.next_holder("gets the reclaimed permit, so three Pods run for now")
        time.sleep(1)
        self.sidecar(frozen).process.resume()
        self.say("the sidecar resumes, and finds no free permit")
        self.show_fencing(frozen, "is stopped")
        dying.fail_node()
        failed = self.say(f"the node of {dying.name} fails")
        self.next_holder("gets that permit and runs again", since=failed)
        self.show("semaphores", "Running   2")
        self.kubectl("delete", "deployment", "renderer")
        eventually(lambda: all(run.end != "still running" for run in self.timeline.runs), "all applications have stopped")

    def outage(self):
        title(f'The API server is down for longer than the lock of the key "outage" lasts (expiration: {EXPIRATION} s)')
        self.apply(LOCK, "deployment", "blue", {"key: writer": "key: outage"})
        blue = self.next_holder("gets the lock and runs")
        blue.wait_until(lambda: "witness bound" in self.sidecar(blue).output, "its lock has a witness")
        self.say("a replica of the webhook becomes the lock's witness")
        with self.cluster.api.api_server_killed():
            killed = self.say("the API server crashes (SIGKILL)")
            time.sleep(EXPIRATION + 1)
        self.check(not blue.containers[-1].exits and self.grant(blue)["held"],
                   f"the API server is back after {self.timeline.now - killed:.0f} s; the application never stopped")

    # What an operator would do.

    def kubectl(self, *words, shown=None, stdin=""):
        self.say(f"$ kubectl {shown or ' '.join(words)}")
        done = self.cluster.run("kubectl", *words, stdin=stdin)
        assert done.returncode == 0, done.stdout

    def apply(self, hook, example, name, changes=None):
        """Creates one workload of an example, with a shorter expiration."""
        text = (ROOT / f"cluster/applications/{hook}/examples/{example}.yaml").read_text()
        for old, new in {'expiration: "60"': f'expiration: "{EXPIRATION}"', **(changes or {})}.items():
            text = text.replace(old, new)
        self.kubectl("create", "--validate=false", "--filename=-", f"--selector=app.kubernetes.io/name={name}", stdin=text,
                     shown=f"create -f {example}.yaml -l app.kubernetes.io/name={name}")

    def show(self, resource, *texts):
        """Prints a table, once it has caught up and has these texts."""
        def table():
            output = self.cluster.run("kubectl", "get", resource).stdout
            return all(text in output for text in texts) and output

        output = eventually(table, f"the {resource} show {texts}")
        self.say(f"$ kubectl get {resource}")
        print(textwrap.indent(output.rstrip(), " " * 11))

    # What then happens.

    def next_holder(self, text, since=None):
        """Waits until the next application starts, tells about it, and returns its Pod."""
        run = eventually(lambda: self.timeline.runs[self.seen:], f"a Pod {text}")[0]
        self.seen += 1
        details = [] if since is None else [f"{run.first - since:.1f} s later"]
        # The application of a Job may have ended by now, so ask its sidecar's log.
        if tokens := re.findall(r'"fencingToken":"(\d+)"', self.sidecar(run.pod).output):
            self.tokens.setdefault(run.key, []).append(int(tokens[-1]))
            details.append(f"fencing token {tokens[-1]}")
        self.say(f"{run.pod.name} {text}" + (f" ({', '.join(details)})" if details else ""))
        return run.pod

    def event(self, reason, workload):
        events = self.cluster.api.request("GET", "/api/v1/namespaces/default/events")[1]["items"]
        return next((event["message"] for event in events
                     if event["reason"] == reason and event["involvedObject"]["name"].startswith(workload)), None)

    def show_refusal(self, workload):
        refusal = eventually(lambda: self.event("FailedCreate", workload), f"a Pod of {workload} is refused")
        self.say(f"a Pod of {workload} is refused:")
        quote(refusal.partition("denied the request: ")[2])

    def show_fencing(self, pod, text):
        (end,) = pod.wait_until(lambda: pod.containers[-1].exits, "its application is stopped")
        moment = self.check(end.code == FENCED, f"{pod.name} {text} (exit code {end.code}):")
        quote(end.message.partition(" (")[0])
        return moment

    def wait_until_queued(self, pod):
        pod.wait_until(lambda: "waiting for the lock" in self.sidecar(pod).output and pod.containers[-1].process,
                       "its supervisor waits for the lock")

    @staticmethod
    def sidecar(pod):
        return pod.containers[0]

    def grant(self, pod):
        port = self.sidecar(pod).spec["readinessProbe"]["httpGet"]["port"]
        return http_client.get(f"http://{pod.ip}:{port}/lock").json()

    def say(self, text):
        print(f"{self.timeline.now:5.1f} s  {text}")
        return self.timeline.now

    def check(self, is_true, text):
        assert is_true, f"expected that {text}"
        return self.say(f"✓ {text}")


def title(text):
    print(f"\n{text}")


def quote(text):
    print(textwrap.fill(text, 110, initial_indent=" " * 11, subsequent_indent=" " * 11))


def main():
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(f"{LOCK}: runs at most one Pod per key.\n{SEMAPHORE}: lets N Pods per key run, even after crashes.")
    title("Starting etcd, kube-apiserver and kube-controller-manager. Nodes are simulated, and start Pods faster than real ones.")
    with LocalCluster() as cluster:
        settings = (f"--set-string=semaphore.env.STALE_THRESHOLD_SECONDS={STALE_THRESHOLD}",
                    "--set-string=semaphore.env.HEARTBEAT_INTERVAL_SECONDS=1")
        print(" \\\n    ".join(["$ helm install hooks cluster/charts/hippocampus", *settings]))
        try:
            cluster.install_chart(*settings)
            Demo(cluster).run()
        except AssertionError as error:
            title("Recent logs")
            print(*(pod.output for pod in cluster.kubelet.pods), sep="")
            sys.exit(f"✗ The demo failed: {error}")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
