"""Runs a Pod's containers that use our programs, in one network and with separate root file
systems.
"""

import contextlib
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import uuid

from dependencies import ADDRESS, ROOT  # It extends sys.path.

# isort: split
import probes
from local_process import Process
from manifest_checks import documents, images, programs
from testbed import PROGRAMS, SOAK, TIMEOUT


class ManifestError(Exception):
    """A program does not behave as its manifest requires."""


def program(container):
    """Returns the name of our program that the container runs, or None."""
    image = programs.IMAGE.match(container["image"])
    return image[1] if image else None


class Pod:
    def __init__(self, template, dependencies, stack):
        metadata, self.spec = template
        self.metadata = {"name": "pod", "namespace": "default", "uid": str(uuid.uuid4()), **metadata}
        self.dependencies = dependencies
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="pod-"))
        stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
        self.volumes = {volume["name"]: self.volume(volume) for volume in self.spec.get("volumes") or []}
        self.containers = []
        for container in documents.long_running_containers(self.spec):
            if program(container):
                self.containers.append(Container(container, self))
                stack.callback(self.containers[-1].process.stop)
                self.containers[-1].run_hook("postStart", TIMEOUT)
                # Wait until it is ready, so that later containers log no connection errors.
                probes.check(container, self.containers[-1])

    def volume(self, volume):
        folder = self.folder / volume["name"]
        folder.mkdir()
        if "downwardAPI" in volume:
            for item in volume["downwardAPI"]["items"]:
                kind, key = re.fullmatch(r"metadata\.(\w+)\['(.+)'\]", item["fieldRef"]["fieldPath"]).groups()
                # The kubelet writes an empty file for a missing label or annotation.
                (folder / item["path"]).write_text(self.metadata.get(kind, {}).get(key, ""))
        elif "emptyDir" not in volume:
            source = volume.get("projected") or volume.get("secret") or volume["configMap"]
            for path, text in self.files(source.get("sources") or [volume]):
                (folder / path).write_text(text)
                (folder / path).chmod(source.get("defaultMode", 0o644))
        return folder

    def files(self, sources):
        """Yields the name and content of each file in a volume."""
        for source in sources:
            if token := source.get("serviceAccountToken"):
                yield token["path"], self.dependencies.api.token
                continue
            kind = "secret" if "secret" in source else "configMap"
            fields = self.fields(kind, source[kind].get("secretName") or source[kind]["name"])
            items = source[kind].get("items") or [{"key": key, "path": key} for key in fields]
            yield from ((item["path"], fields[item["key"]]) for item in items)

    def fields(self, kind, name):
        if name == "kube-root-ca.crt":
            return {"ca.crt": self.dependencies.api.certificate}
        found = self.dependencies.secret(name) if kind == "secret" \
            else (self.dependencies.named("ConfigMap", name) or {}).get("data")
        if found is None:
            raise ManifestError(f"there is no {kind} {name}")
        return found

    def value(self, entry):
        """Returns an environment variable's value, or None if it is optional and missing."""
        if "valueFrom" not in entry:
            return entry.get("value", "")
        ((kind, source),) = entry["valueFrom"].items()
        if kind == "fieldRef":
            pod = {"metadata": self.metadata, "spec": {"nodeName": "node"}, "status": {"podIP": ADDRESS}}
            return functools.reduce(dict.__getitem__, source["fieldPath"].split("."), pod)
        fields = self.fields(kind.removesuffix("KeyRef"), source["name"])
        if source["key"] not in fields and not source.get("optional"):
            raise ManifestError(f"{entry['name']}: {source['name']} has no {source['key']}")
        return fields.get(source["key"])

    def end(self):
        """Stops the containers as the kubelet does: sidecars last and in reverse.

        Only a soak run holds them to the grace period.
        """
        deadline = time.monotonic() + (self.spec.get("terminationGracePeriodSeconds", 30) if SOAK else TIMEOUT)
        sidecars = [container for container in self.containers if container.spec.get("restartPolicy") == "Always"]
        for container in [one for one in self.containers if one not in sidecars] + sidecars[::-1]:
            container.end(deadline)


class Container:
    def __init__(self, spec, pod):
        self.spec, self.name = spec, spec["name"]
        dockerfile = (ROOT / "Dockerfile").read_text(encoding="utf-8")
        self.environment = {
            "PATH": os.environ["PATH"], "HOME": "/home", **images.variables(dockerfile)[program(spec)]}
        if any("projected" in volume for volume in pod.spec.get("volumes") or []):
            self.environment.update(
                KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(pod.dependencies.api.port))
        if program(spec).endswith("-hook"):
            # The longest that the hooks allow; a busy machine can exceed the default.
            self.environment["REDIS_TIMEOUT"] = "30s"
        for entry in spec.get("env") or []:
            if (value := pod.value(entry)) is not None:
                self.environment[entry["name"]] = self.expand(value)
        self.volumes = [
            [str(pod.volumes[mount["name"]] / mount.get("subPath", "")), mount["mountPath"], not mount.get("readOnly")]
            for mount in spec.get("volumeMounts") or []]
        if program(spec).endswith("-hook"):
            # The second program in a hook's image.
            self.volumes.append([str(PROGRAMS / "pod-supervisor"), "/pod-supervisor", False])
        self.process = self.run(
            spec.get("command") or ["/entrypoint"], [self.expand(word) for word in spec.get("args") or []])

    def run(self, command, arguments=()):
        return Process(
            sys.executable, "-B", pathlib.Path(__file__).resolve().parent / "container.py",
            PROGRAMS / program(self.spec), json.dumps(self.volumes), *command, *arguments,
            environment=self.environment)

    def execute(self, action, limit):
        """Returns whether a command in the container succeeds."""
        process = self.run(action["command"])
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.process.wait(limit) == 0
            return False
        finally:
            process.stop()

    def run_hook(self, name, limit):
        """Runs a lifecycle hook if it is a command."""
        hook = (self.spec.get("lifecycle") or {}).get(name) or {}
        if "exec" in hook and not self.execute(hook["exec"], limit):
            raise self.error(f"its {name} hook fails")

    def expand(self, text):
        """Expands $(NAME) and $$ as the kubelet does."""
        return re.sub(r"\$\$|\$\((\w+)\)", lambda found: "$" if found[0] == "$$"
                      else self.environment.get(found[1], found[0]), text)

    def port(self, port):
        """Resolves a port name or number to a number."""
        named = {entry.get("name"): entry["containerPort"] for entry in self.spec.get("ports") or []}
        if isinstance(port, str) and port not in named:
            raise self.error(f"it has no port {port}")
        return named.get(port, port)

    def error(self, text):
        return ManifestError(f"{self.name}: {text}")

    @property
    def log_tail(self):
        return self.process.output[-1000:].strip()

    def check(self):
        if (status := self.process.process.poll()) is not None:
            raise self.error(f"ended with {status}: {self.log_tail}")

    def end(self, deadline):
        self.check()
        hook = (self.spec.get("lifecycle") or {}).get("preStop") or {}
        # The kubelet performs a preStop sleep itself, which uses up part of the grace period.
        deadline -= (hook.get("sleep") or {}).get("seconds", 0)
        self.run_hook("preStop", deadline - time.monotonic())
        self.process.process.terminate()
        try:
            status = self.process.process.wait(max(0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            raise self.error("still runs after the grace period") from None
        if status != 0:
            raise self.error(f"ended with {status} on SIGTERM: {self.log_tail}")
