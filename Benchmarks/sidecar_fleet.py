"""Real sidecar processes for a cluster of lease_cluster.py: a holder and a standby for each lock."""

import concurrent.futures
import datetime
import fcntl
import json
import pathlib
import random
import re
import sys
import tempfile
import time

from lease_cluster import HOOK
from local_process import Process
from measured import cpu_seconds

# The number of locks whose sidecars start together.
BATCH = 20
# Where a supervisor locks a byte of the state file: see SupervisorDirectory.swift.
RUNNING, WAITING = 0, 1 << 60
# Runs a command with the downward API's files. Without them, a sidecar does not watch its application or its notices.
IN_POD = ["unshare", "--map-root-user", "--mount", "sh", "-ec", """
    mount -t tmpfs tmpfs /var/run; mkdir -p /var/run/hippocampus/pod
    printf true >/var/run/hippocampus/pod/guarded; : >/var/run/hippocampus/pod/condition; exec "$@"
    """, "sh"]


class Saturated(Exception):
    """The machine cannot run more locks."""


def is_write(request):
    verb, kind, *_ = request.split()
    return (verb in ("POST", "PUT", "PATCH", "APPLY", "DELETE") and "dry run" not in request
            and kind not in ("tokenreviews", "serviceaccounts/token"))


def check_headroom():
    if int(re.search(r"MemAvailable: +(\d+)", pathlib.Path("/proc/meminfo").read_text())[1]) < 2 << 20:
        raise Saturated("less than 2 GiB of memory is left")
    threads = int(re.search(r"/(\d+)", pathlib.Path("/proc/loadavg").read_text())[1])
    if threads > 0.8 * int(pathlib.Path("/proc/sys/kernel/pid_max").read_text()):
        raise Saturated("80 % of the process IDs are in use")


class Fleet:
    """The sidecars of a growing number of locks."""

    def __init__(self, stack, cluster, binaries):
        self.cluster = cluster
        self.program = binaries / HOOK
        self.sidecars = []
        self.supervisors = []
        self.locks = 0
        self.stack = stack
        # A Pod's volumes are in memory.
        self.volumes = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        stack.callback(self.stop)

    def stop(self):
        # On a saturated machine, waiting for each process while the others run takes minutes.
        for sidecar in self.sidecars:
            sidecar.process.kill()
        for sidecar in self.sidecars:
            sidecar.stop()

    def admit(self, number):
        """Creates a holder and its standby, and returns each with its token."""
        pods = [self.cluster.create_pod(f"{role}-{number}", key=f"lock-{number}", expiration="60", policy="wait")
                for role in ("holder", "standby")]
        return [(pod, self.cluster.pod_token(pod)) for pod in pods]

    def probe_address(self, pod):
        return f"unix:@{pod['metadata']['uid']}"

    def start(self, pod, token):
        """Runs the injected sidecar with local addresses and files. Older versions lack some of the options."""
        container, metadata, api = pod["spec"]["initContainers"][0], pod["metadata"], self.cluster.api
        folder = self.volumes / metadata["name"]
        folder.mkdir()
        (folder / "token").write_text(token)
        self.supervisors.append(self.stack.enter_context(open(folder / "state", "w+")))
        fcntl.lockf(self.supervisors[-1], fcntl.LOCK_SH, 1, RUNNING if metadata["name"].startswith("holder") else WAITING)
        port = random.choice(self.cluster.store_ports)
        local = {"--store-address": f"127.0.0.1:{port}", "--store-token-file": folder / "token",
                 "--store-state-file": folder / "credentials", "--api-server-ca-file": api.folder / "tls.crt",
                 "--shared-directory": folder, "--probe-address": self.probe_address(pod)}
        arguments = [local.get(flag, word) for flag, word in zip(["", *container["args"]], container["args"], strict=False)]
        if "--probe-address" not in arguments:
            arguments += ["--probe-address", self.probe_address(pod)]
        self.sidecars.append(Process(
            *IN_POD, self.program, *arguments,
            environment={**{item["name"]: item.get("value", "") for item in container["env"]},
                         "POD_UID": metadata["uid"], "POD_NAME": metadata["name"], "POD_NAMESPACE": "default",
                         "NODE_NAME": pod["spec"].get("nodeName", ""),
                         "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(api.port)}))
        return self.sidecars[-1]

    def grow(self, locks, seconds):
        deadline = time.monotonic() + seconds
        while self.locks < locks:
            check_headroom()
            if time.monotonic() > deadline:
                raise Saturated(f"the sidecars did not start within {seconds} s")
            numbers = range(self.locks, min(self.locks + BATCH, locks))
            try:
                with concurrent.futures.ThreadPoolExecutor(4) as pool:
                    pairs = list(pool.map(self.admit, numbers))
                started = [self.start(*member) for pair in pairs for member in pair]
                for sidecar, text in zip(started, ["lock taken over", "waiting for the lock"] * len(pairs), strict=True):
                    sidecar.wait_until(lambda: text in sidecar.output, f"the sidecar logs: {text}")
            except (AssertionError, OSError) as error:
                if not self.locks:
                    raise
                print(error, file=sys.stderr)
                raise Saturated("a Pod or its sidecar did not start") from None
            self.locks = numbers.stop

    def hand_over(self, number):
        """Stops a holder, and returns the milliseconds until its standby logged that it has the lock."""
        holder, standby = self.sidecars[2 * number:2 * number + 2]
        self.supervisors[2 * number].close()
        start = time.time()
        holder.process.terminate()
        standby.wait_until(lambda: "lock acquired" in standby.output, "the standby acquires the lock")
        line = next(line for line in standby.output.splitlines() if "lock acquired" in line)
        fcntl.lockf(self.supervisors[2 * number + 1], fcntl.LOCK_SH, 1, RUNNING)
        return 1000 * (datetime.datetime.fromisoformat(json.loads(line)["time"]).timestamp() - start)

    def logged(self, text):
        return sum(sidecar.output.count(text) for sidecar in self.sidecars)

    def cpu(self):
        """Returns the CPU seconds of each group of processes."""
        cpu = {name: process.cpu for name, process in self.cluster.processes.items()}
        return {"kube-apiserver and etcd": cpu["kube-apiserver"] + cpu["etcd"],
                "webhooks": cpu["webhook 1"] + cpu["webhook 2"],
                "sidecars": sum(cpu_seconds(sidecar.process.pid) for sidecar in self.sidecars
                                if sidecar.process.returncode is None)}

    def sample(self):
        return self.cluster.counters()[0], self.cpu(), time.monotonic()

    def failures(self):
        """Returns the lost locks and the failed renewals."""
        exited = sum(sidecar.process.poll() is not None for sidecar in self.sidecars[::2])
        return self.logged("lock lost") + exited, self.logged("lock could not be renewed")
