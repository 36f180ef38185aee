"""One container's life as the kubelet leads it: start, hooks, probes, restarts and termination."""

import contextlib
import dataclasses
import http.client
import os
import pathlib
import re
import signal
import socket
import threading
import time

import http_client
from testbed import TIMEOUT

from . import volumes

# Seconds between two looks at a process.
TICK = 0.05


def timestamp():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


@dataclasses.dataclass
class Exit:
    code: int
    message: str
    started_at: str
    finished_at: str

    @property
    def state(self):
        return {"terminated": {"exitCode": self.code, "reason": "Error" if self.code else "Completed",
                               "message": self.message, "startedAt": self.started_at, "finishedAt": self.finished_at}}


class Container:
    """A container and its restarts. `process` is its main process while that runs.

    Probes and hooks have no timeout of their own, and liveness probes do not run, because on a busy
    machine they would restart healthy containers.
    """

    def __init__(self, pod, spec, is_init):
        self.pod, self.spec, self.name = pod, spec, spec["name"]
        self.is_sidecar = spec.get("restartPolicy") == "Always"
        self.is_init = is_init and not self.is_sidecar
        self.root, self.termination_log = pod.folder / "roots" / self.name, pod.folder / f"{self.name}.message"
        self.process, self.starts, self.exits = None, 0, []
        self.is_started = self.is_ready = self.is_done = self.has_failed_pre_stop = False
        self._waiting, self._earlier_output = {"reason": "PodInitializing"}, ""
        # The exit status and output of the last probe or hook, or its error.
        self._last_result = None
        self._image_id = ""
        self._lock = threading.Lock()
        self.thread = threading.Thread(target=self._run, daemon=True)

    @property
    def output(self):
        """The output of all of its starts."""
        with self._lock:
            return self._earlier_output + (self.process.output if self.process else "")

    @property
    def has_succeeded(self):
        return self.is_done and bool(self.exits) and self.exits[-1].code == 0

    @property
    def runs_application(self):
        """Whether any of its processes is not a supervisor."""
        pending = [process.process.pid] if (process := self.process) else []
        while pending:
            with contextlib.suppress(OSError):
                folder = pathlib.Path(f"/proc/{(pid := pending.pop())}")
                name = (folder / "cmdline").read_text().partition("\0")[0]
                if name and "pod-supervisor" not in name:
                    return True
                pending += map(int, (folder / f"task/{pid}/children").read_text().split())
        return False

    @property
    def status(self):
        with self._lock:
            exits, state = list(self.exits), {"waiting": self._waiting}
            if self.process:
                state = {"running": {"startedAt": self._started_at}}
            elif self.is_done and exits:
                state = exits.pop().state
        return {"name": self.name, "image": self.spec["image"], "imageID": self._image_id,
                "restartCount": max(self.starts - 1, 0),
                "containerID": f"process://{self.pod.uid}-{self.name}-{self.starts}" if self.starts else "",
                "ready": self.is_ready, "started": self.is_started, "state": state,
                "lastState": exits[-1].state if exits else {}}

    def execute(self, command):
        """Runs a command in the container, and returns its exit status and its output."""
        with self.pod.runtime.start(self, command) as process:
            return process.process.wait(TIMEOUT), process.output

    def passes(self, action):
        """Performs a probe or a lifecycle hook once, and returns whether it succeeded."""
        try:
            if "sleep" in action:
                return not self.pod.is_dead.wait(action["sleep"]["seconds"])
            if "exec" in action:
                result = self._last_result = self.execute(action["exec"]["command"])
                return result[0] == 0
            if "tcpSocket" in action:
                socket.create_connection((self.pod.ip, self.pod.port(action["tcpSocket"]["port"])), TIMEOUT).close()
                return True
            url = f"http://{self.pod.ip}:{self.pod.port(action['httpGet']['port'])}{action['httpGet']['path']}"
            return 200 <= http_client.get(url, {"User-Agent": "kube-probe/1.34"}).status < 400
        except OSError as error:
            self._last_result = error
            return False

    def _run(self):
        try:
            while self._prepare():
                self._run_once()
                # As with the kubelet, the first restart is immediate.
                if not self._should_restart() or self.pod.is_ending.wait(self.pod.backoff if self.starts > 1 else 0):
                    break
        except RuntimeError as error:
            # The command does not exist.
            self._earlier_output += f"{error}\n"
            self.exits.append(Exit(128, str(error), timestamp(), timestamp()))
        finally:
            self.is_done = True

    def _should_restart(self):
        policy = self.pod.object["spec"]["restartPolicy"]
        if self.is_sidecar or (policy == "Always" and not self.is_init):
            return True
        return policy != "Never" and self.exits[-1].code != 0

    def _prepare(self):
        """Waits until the image and the variables exist. Returns false if the Pod ends first."""
        while not self.pod.is_ending.is_set():
            if (files := self.pod.runtime.files(self.spec["image"])) is None:
                self._waiting = {"reason": "ErrImagePull", "message": "manifest unknown"}
            else:
                try:
                    self._configure(files)
                    return True
                except (volumes.Missing, OSError, http.client.HTTPException) as error:
                    self._waiting = {"reason": "CreateContainerConfigError", "message": str(error)}
            self.pod.is_ending.wait(1)
        return False

    def _configure(self, files):
        self.environment = {"HOSTNAME": self.pod.name, **self.pod.variables}
        if digest := self.pod.runtime.digest(self.spec["image"]):
            self._image_id = re.sub(r"(:[^/:@]+)?(@.*)?$", f"@{digest}", self.spec["image"], count=1)
            self.environment["IMAGE_DIGEST"] = digest
        for entry in self.spec.get("env", []):
            if (value := volumes.variable(self.pod, entry)) is not None:
                self.environment[entry["name"]] = self._expand(value)
        self.termination_log.write_text("")
        self.mounts = files | {self.spec["terminationMessagePath"]: self.termination_log} | {
            mount["mountPath"]: self.pod.folder / "volumes" / mount["name"] / mount.get("subPath", "")
            for mount in self.spec.get("volumeMounts", [])}

    def _expand(self, text):
        return re.sub(r"\$\$|\$\((\w+)\)",
                      lambda found: "$" if found[0] == "$$" else self.environment.get(found[1], found[0]), text)

    def _run_once(self):
        command = [*self.spec.get("command", ["/entrypoint"]), *self.spec.get("args", [])]
        with self.pod.runtime.start(self, list(map(self._expand, command))) as process:
            with self._lock:
                self.process, self._started_at = process, timestamp()
                self.starts += 1
            # A frozen program would block its probes, and so must not block its termination.
            probes = threading.Thread(target=self._probe, args=[process], daemon=True)
            probes.start()
            while process.process.poll() is None and not self.pod.is_ending.is_set():
                time.sleep(TICK)
            if process.process.returncode is None:
                self._terminate()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.process.pid, signal.SIGKILL)
            code = process.process.wait()
            probes.join()
            message = self.termination_log.read_text()
            if code and self.spec["terminationMessagePolicy"] == "FallbackToLogsOnError":
                message = message or process.output[-2048:]
            with self._lock:
                self._earlier_output += process.output
                self.exits.append(Exit(code if code >= 0 else 128 - code, message, self._started_at, timestamp()))
                self.process, self.is_started, self.is_ready = None, False, False
                self._waiting = {"reason": "CrashLoopBackOff"}

    def _probe(self, process):
        if (hook := self.spec.get("lifecycle", {}).get("postStart")) and not self.passes(hook):
            with self._lock:
                self._earlier_output += f"the postStart hook failed: {self._last_result}\n"
            process.kill()
        startup, readiness = self.spec.get("startupProbe"), self.spec.get("readinessProbe")
        due = started = time.monotonic()
        failures = 0
        while process.process.returncode is None:
            if time.monotonic() >= due:
                self.is_started = self.is_started or not startup or self.passes(startup)
                failures = failures + 1 if self.is_started and readiness and not self.passes(readiness) else 0
                self.is_ready = self.is_started and (not failures or (self.is_ready and failures < readiness["failureThreshold"]))
                # A new container is probed more often than the kubelet would, to keep tests short.
                due = time.monotonic() + (1 if self.is_ready else min((time.monotonic() - started) / 4, 1))
            time.sleep(TICK)

    def _terminate(self):
        """Runs the preStop hook at once, but signals a sidecar only after the containers behind it have ended."""
        if (hook := self.spec.get("lifecycle", {}).get("preStop")) and self.pod.has_time_left:
            self.has_failed_pre_stop = not self.passes(hook)
        later = self.pod.containers[self.pod.containers.index(self) + 1:] if self.is_sidecar else []
        while self.pod.has_time_left and any(container.thread.is_alive() for container in later):
            time.sleep(TICK)
        if not self.pod.is_dead.is_set():
            self.process.process.terminate()
        while self.pod.has_time_left and self.process.process.poll() is None:
            time.sleep(TICK)
