"""A webhook with three Redis servers and real sidecars, for the browser tests and the screenshots."""

import base64
import contextlib
import json
import os
import re
import shutil
import socket
import tempfile

from local_process import Process
from testbed import PROGRAMS, TIMEOUT, free_port
from webhook_process import Hook

LOCKS, PERMITS = "exactly-one-pod", "at-least-semaphore-pod"


def launch_chromium(playwright):
    path = os.environ.get("CHROMIUM") or shutil.which("chromium") or "/usr/bin/chromium"
    return playwright.chromium.launch(executable_path=path, args=["--no-sandbox"] if os.geteuid() == 0 else [])


class Stage(contextlib.ExitStack):
    """A context manager that stops every process at its end. `name` is LOCKS or PERMITS."""

    def __init__(self, name, *options):
        super().__init__()
        self.name = name
        self.ports = [free_port() for _ in range(3)]
        self.addresses = [f"127.0.0.1:{port}" for port in self.ports]
        self.servers = [self.start("redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "")
                        for port in self.ports]
        if name == PERMITS:
            options += ("--queue-redis-address", self.addresses[0])
        self.hook = Hook(name, "--lock-mode", "redlock", "--redis-addresses", ",".join(self.addresses), *options,
                         "--redis-timeout", "30s", HOSTNAME=f"{name}-hook-7c9d5-p4k8z")
        self.callback(self.hook.stop)

    def start(self, *command, environment=None):
        process = Process(*command, environment=environment)
        self.callback(process.stop)
        return process

    def admit(self, pod, key, **annotations):
        """Returns the admission response. `key` is namespace/key."""
        namespace, key = key.split("/", 1)
        defaults = {"expiration": "30"} | ({"length": "1"} if self.name == PERMITS else {})
        return self.hook.review(pod, key, namespace, **defaults | annotations)

    def run_pod(self, pod, key, node, **annotations):
        """Admits a Pod, and runs the sidecar that the webhook injects."""
        response = self.admit(pod, key, **annotations)
        assert response["allowed"], response
        values = [operation.get("value") for operation in json.loads(base64.b64decode(response["patch"]))]
        containers = [item for value in values for item in (value if isinstance(value, list) else [value])]
        arguments = next(item["args"] for item in containers
                         if isinstance(item, dict) and "sidecar" in item.get("args", []))
        return self.start(
            PROGRAMS / f"{self.name}-hook", *arguments, "--probe-address", f"127.0.0.1:{free_port()}",
            "--shared-directory", self.enter_context(tempfile.TemporaryDirectory()),
            environment={"POD_NAME": pod, "POD_UID": f"uid-{pod[-60:]}", "NODE_NAME": node})

    def scans(self):
        """The number of SCAN commands that the first server has received."""
        with socket.create_connection(("127.0.0.1", self.ports[0]), TIMEOUT) as connection:
            connection.sendall(b"INFO commandstats\r\nQUIT\r\n")
            with connection.makefile() as reply:
                found = re.search(r"cmdstat_scan:calls=(\d+)", reply.read())
        return int(found[1]) if found else 0
