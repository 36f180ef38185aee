"""A webhook with its Redis servers and the sidecars that it injects."""

import base64
import contextlib
import json

from redis_topologies import Server
from sidecar_process import Sidecar
from store_checks import DURABLE
from webhook_process import PERMITS, Hook


class HookOnRedis(contextlib.ExitStack):
    """A context manager that stops every process at its end.

    `name` is LOCKS or PERMITS, and `options` are the webhook's. The first of the `servers`, `queue`, also stores
    the permits. `store` has the options that any command needs to reach them.
    """

    def __init__(self, name, *options, servers=3):
        super().__init__()
        self.name, self._options = name, options
        self.servers = [self.enter_context(Server(*DURABLE, program="redis-server")) for _ in range(servers)]
        self.queue = self.servers[0]
        self.store = ["--redis-addresses", ",".join(server.address for server in self.servers), "--redis-timeout", "30s"]
        if name == PERMITS:
            self.store += ["--queue-redis-address", self.queue.address]
        self.hook = self.start_replica()

    def start_replica(self):
        """Starts a webhook, and waits until it is connected to all servers. A majority would make it ready."""
        hook = self.enter_context(Hook(self.name, *self.store, *self._options, HOSTNAME=f"{self.name}-hook-7c9d5-p4k8z"))
        for server in self.servers:
            hook.wait_until(lambda: any("Connected to Redis" in line and server.address in line
                                        for line in hook.output.splitlines()), f"it connects to {server.address}")
        return hook

    def run_pod(self, pod, key, node="node", variables=None, **settings):
        """Admits a Pod, and runs the sidecar that the webhook injects, with `variables` in its environment."""
        response = self.hook.review(pod, key, **settings)
        assert response["allowed"], response
        values = [operation.get("value") for operation in json.loads(base64.b64decode(response["patch"]))]
        containers = [item for value in values for item in (value if isinstance(value, list) else [value])]
        arguments = next(item["args"] for item in containers
                         if isinstance(item, dict) and "sidecar" in item.get("args", []))
        return self.enter_context(Sidecar(self.name, arguments, pod, node, **variables or {}))

    def permits(self, key):
        """Returns the numbers of free and of in-flight permits in Redis."""
        return self.queue("LLEN", f"queue/team-a/{key}"), self.queue("ZCARD", f"heartbeat/team-a/{key}")
