"""Real etcd servers: one by itself, or a cluster of three."""

import contextlib
import json
import subprocess

import http_client
from local_process import Process
from testbed import TIMEOUT, eventually, free_port


class EtcdServer(Process):
    """A server that clients reach at `address`. After `kill`, `start` brings it back with its data.

    By itself, it serves requests when the constructor returns. As the member `name` of a cluster, it does not
    wait for the others. `peers` then has the URL of each member by name.
    """

    def __init__(self, *options, program="etcd-3.5", name="default", peers=None):
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        peers = peers or {name: f"http://127.0.0.1:{free_port()}"}
        super().__init__(
            program, "--name", name, "--unsafe-no-fsync",
            "--listen-client-urls", f"http://{self.address}", "--advertise-client-urls", f"http://{self.address}",
            "--listen-peer-urls", peers[name], "--initial-advertise-peer-urls", peers[name],
            "--initial-cluster", ",".join(f"{member}={url}" for member, url in peers.items()), *options)
        if len(peers) == 1:
            self.wait_until_healthy()

    def wait_until_healthy(self):
        """Returns once the server has a leader and no alarm."""
        self.wait_until(lambda: http_client.get(f"http://{self.address}/health").status == 200, "etcd is healthy")

    def etcdctl(self, *words, **options):
        """Runs a command that must succeed, and returns its output. `options` are those of `subprocess.run`."""
        return subprocess.run(
            ["etcdctl", "--endpoints", self.address, "--dial-timeout", f"{TIMEOUT}s", "--command-timeout", f"{TIMEOUT}s",
             *words], capture_output=True, text=True, **{"check": True} | options).stdout

    def status(self):
        """Returns the server's `header`, with its `member_id` and `revision`, and the ID of its `leader`."""
        return json.loads(self.etcdctl("endpoint", "status", "--write-out", "json"))[0]["Status"]


class EtcdCluster(contextlib.ExitStack):
    """Three `members`, until the end of a `with` block. `addresses` is the value for --etcd-addresses."""

    def __init__(self, *options, **settings):
        super().__init__()
        peers = {name: f"http://127.0.0.1:{free_port()}" for name in "abc"}
        self.members = [self.enter_context(EtcdServer(*options, name=name, peers=peers, **settings)) for name in peers]
        self.addresses = ",".join(member.address for member in self.members)
        for member in self.members:
            member.wait_until_healthy()

    def leader(self):
        """Waits until a running member is the leader, and returns it. No member may be frozen."""
        def leads(member):
            status = member.status()
            return status.get("leader") == status["header"]["member_id"]

        running = [member for member in self.members if member.process.poll() is None]
        return eventually(lambda: next(filter(leads, running), None), "etcd has a leader")
