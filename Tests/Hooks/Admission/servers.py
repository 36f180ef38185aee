"""Redis and the webhooks as local processes."""

import os
import socket
import urllib.request

from local_process import Process
from testbed import PROGRAMS, TIMEOUT, free_port


class Redis(Process):
    def __init__(self):
        self.port = free_port()
        super().__init__("redis-server", "--port", self.port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no")
        self.wait_until(lambda: socket.create_connection(("127.0.0.1", self.port)).close() or True, "Redis listens")

    def has(self, key):
        with socket.create_connection(("127.0.0.1", self.port), TIMEOUT) as connection:
            connection.sendall(f"EXISTS {key}\r\n".encode())
            return connection.makefile().readline().strip() == ":1"


class Hook(Process):
    def __init__(self, name, arguments, environment, waits=True):
        self.probes, self.metrics = free_port(), free_port()
        super().__init__(
            PROGRAMS / name, *arguments, "--monitor-address", f"127.0.0.1:{self.metrics}",
            "--probe-address", f"127.0.0.1:{self.probes}", environment={**os.environ, **environment})
        if waits:
            self.wait_until(self.is_ready, f"{name} is ready")

    def is_ready(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.probes}/readyz", timeout=TIMEOUT) as response:
            return response.status == 200

    def metric(self, name):
        """Returns the value of a metric without labels, or None."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics}/metrics", timeout=TIMEOUT) as response:
            lines = response.read().decode().splitlines()
        return next((float(line.split()[1]) for line in lines if line.startswith(f"{name} ")), None)
