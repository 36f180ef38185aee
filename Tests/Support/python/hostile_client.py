#!/usr/bin/env python3
"""Loads the admission port and the store API of webhooks, as a hostile Pod would.

    hostile_client.py SETTINGS

SETTINGS is a JSON object with the fields of `Load`. The command prints how each kind of request ended, as JSON.
It needs only the standard library, so that it can run on a node.
"""

import asyncio
import base64
import collections
import contextlib
import dataclasses
import json
import resource
import secrets
import ssl
import sys
import time

DOMAIN = "exactly-one-pod-hook.kaidotio.github.io"
# A time to live of more than two years, in milliseconds.
LONG_TTL = 810 * 86_400_000
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


def head(path, length=None, token=None):
    """Returns the head of a POST request. Without a length, the body is chunked."""
    lines = [f"POST {path} HTTP/1.1", "Host: webhook", "Content-Type: application/json",
             "Transfer-Encoding: chunked" if length is None else f"Content-Length: {length}"]
    return "\r\n".join([*lines, *([f"Authorization: Bearer {token}"] if token else []), "", ""]).encode()


def request(path, content, token=None):
    body = json.dumps(content).encode()
    return head(path, len(body), token) + body


def review(namespace, key):
    """Returns an AdmissionReview for a guarded Pod that does not exist."""
    annotations = {f"{DOMAIN}/exactly-one-pod": "true", f"{DOMAIN}/key": key, f"{DOMAIN}/expiration": "3600"}
    return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
        "uid": secrets.token_hex(), "operation": "CREATE", "namespace": namespace, "name": "imaginary",
        "kind": {"group": "", "version": "v1", "kind": "Pod"},
        "object": {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "imaginary", "annotations": annotations},
                   "spec": {"containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}]}}}}


def invalid_token(namespace):
    """Returns a new token with plausible claims and a random signature."""
    claims = {"aud": ["exactly-one-pod-hook.exactly-one-pod-hook.svc"], "iat": 0, "exp": 1 << 32,
              "kubernetes.io": {"namespace": namespace}}
    parts = (b'{"alg":"ES256"}', json.dumps(claims).encode(), secrets.token_bytes(64))
    return ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)


@dataclasses.dataclass
class Load:
    """Each kind of request starts at a fixed rate, whether or not the earlier ones have ended."""

    #: The [host, port] of each admission port, and of each store API. Connections use them in turn.
    admission: list
    store: list
    #: The namespace and the key that the client tries to take.
    victim: list
    seconds: float
    #: The TLS connections per second of each kind.
    rate: float
    #: How many silent TCP connections it opens at once on each port, every ten seconds.
    burst: int
    #: A tenant's valid token, its Pod's UID and key, and its requests per second on open connections.
    token: str | None = None
    uid: str = ""
    key: str = ""
    flood: float = 0

    async def run(self):
        """Returns the number of requests by kind and outcome."""
        self._outcomes = collections.defaultdict(collections.Counter)
        self._tasks = set()
        namespace, key = self.victim
        kinds = {
            "forged review": (self.admission, lambda: request("/mutate", review(namespace, key))),
            "guessed path": (
                self.admission, lambda: request(f"/mutate/{secrets.token_hex(16)}", review(namespace, key))),
            "missing body": (self.admission, lambda: head("/mutate?timeout=30s")),
            "slow head": (self.admission + self.store, lambda: b"POST / HTTP/1.1\r\nPadding: "),
            "idle connection": (self.admission + self.store, lambda: b""),
            "invalid token": (self.store, lambda: request("/v1/locks/inspect", {}, invalid_token(namespace))),
        }
        if self.token:
            kinds |= {
                "slow body": (self.store, lambda: head("/v1/locks/inspect", 30_000, self.token)),
                "idle after a request": (self.store, self._inspect),
                "another key": (self.store, lambda: self._acquire(f"{self.key}-{secrets.token_hex(4)}")),
                "the victim's key": (self.store, lambda: self._acquire(f"{namespace}/{key}")),
            }
            for address in self.store * 4:
                self._start(self._flood(address, self.flood / len(self.store) / 4))
        for kind, (addresses, content) in kinds.items():
            self._start(self._repeat(kind, addresses, content))
        self._start(self._bursts())
        await asyncio.sleep(self.seconds)
        for task in self._tasks:
            task.cancel()
        return self._outcomes

    def _start(self, coroutine):
        task = asyncio.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _inspect(self):
        return request("/v1/locks/inspect", {"key": self.key}, self.token)

    def _acquire(self, key, ttl=10_000):
        holder = {"pod": "tenant", "podUID": self.uid, "since": 1}
        return request("/v1/locks/acquire", {"key": key, "holder": holder, "ttl": ttl}, self.token)

    async def _repeat(self, kind, addresses, content):
        start = time.monotonic()
        for number in range(sys.maxsize):
            self._start(self._send(kind, addresses[number % len(addresses)], content()))
            await asyncio.sleep(start + (number + 1) / self.rate - time.monotonic())

    async def _bursts(self):
        while True:
            for address in self.admission + self.store:
                for _ in range(self.burst):
                    self._start(self._send("silent connection", address, b"", tls=None))
                await asyncio.sleep(10 / len(self.admission + self.store))

    async def _send(self, kind, address, content, tls=TLS):
        """Sends the bytes, and keeps the connection until the server closes it. Slow requests add a byte a second."""
        with contextlib.suppress(OSError):
            reader, writer = await asyncio.open_connection(*address, ssl=tls)
            self._outcomes[kind]["opened"] += 1
            try:
                writer.write(content)
                line = None
                while line is None:
                    try:
                        line = await asyncio.wait_for(reader.readline(), 1 if kind.startswith("slow") else None)
                    except TimeoutError:
                        writer.write(b" ")
                self._outcomes[kind][line[9:12].decode() or "closed"] += 1
                await reader.read()
            finally:
                writer.transport.abort()

    async def _flood(self, address, rate):
        """Sends requests for the tenant's own key without waiting for the responses."""
        async def write(writer):
            while True:
                writer.write((self._inspect() + self._acquire(self.key, LONG_TTL)) * 5)
                await writer.drain()
                await asyncio.sleep(10 / rate)

        while True:
            with contextlib.suppress(OSError, EOFError):
                reader, writer = await asyncio.open_connection(*address, ssl=TLS)
                writing = asyncio.create_task(write(writer))
                try:
                    while await reader.readuntil(b"HTTP/1.1 "):
                        self._outcomes["flood"][(await reader.readexactly(3)).decode()] += 1
                finally:
                    writing.cancel()
                    await asyncio.gather(writing, return_exceptions=True)
                    writer.transport.abort()
            await asyncio.sleep(0.1)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print(json.dumps(asyncio.run(Load(**json.loads(sys.argv[1])).run())))
