"""Both webhooks report an etcd cluster that refuses writes, and say what to change."""

import json
import subprocess

from findings import DURABLE, LOCKS, PERMITS, Case, start_etcd
from local_process import Process
from testbed import TIMEOUT, free_port


class Etcd(Case):
    def server(self, *options):
        server = start_etcd("--bcrypt-cost", "4", *options)
        self.addCleanup(server.stop)
        self.address = server.address

    def etcdctl(self, *words):
        """Returns the JSON output."""
        return subprocess.run(
            ["etcdctl", "--endpoints", self.address, "--command-timeout", f"{TIMEOUT}s", "-w", "json",
             *words], capture_output=True, text=True, check=True).stdout

    def hooks(self, **variables):
        port = free_port()
        queue = Process("redis-8-server", "--port", port, "--bind", "127.0.0.1", *DURABLE)
        self.addCleanup(queue.stop)
        queue.wait_until(lambda: "Ready to accept" in queue.output, "Redis starts")
        etcd = ("--lock-mode", "etcd", "--etcd-addresses", self.address)
        return [self.start(LOCKS, *etcd, **variables),
                self.start(PERMITS, *etcd, "--queue-redis-address", f"127.0.0.1:{port}", "--redis-timeout", "30s",
                           **variables)]

    def test_the_check_does_not_raise_the_revision(self):
        self.server()
        hooks = self.hooks()
        self.expect_no_findings(hooks)
        self.assertEqual(json.loads(self.etcdctl("get", "x"))["header"]["revision"], 1)
        self.expect_working(hooks)

    def test_the_nospace_alarm(self):
        self.server("--quota-backend-bytes", "200000")
        # The value exceeds the quota by itself, so it raises the alarm without being stored.
        subprocess.run(["etcdctl", "--endpoints", self.address, "put", "large"],
                       input=b"x" * 300_000, capture_output=True)
        hooks = self.hooks()
        self.expect_unusable(hooks, self.address, "NOSPACE", "alarm disarm")
        self.etcdctl("alarm", "disarm")
        self.expect_working(hooks)

    def test_users_and_roles(self):
        self.server()
        for command in ("user add root:root", "user grant-role root root", "role add hook",
                        "user add hook:the-password", "user grant-role hook hook",
                        "role grant-permission hook --prefix=true read ", "auth enable"):
            self.etcdctl(*command.split(" "))
        for login in ({"ETCD_USERNAME": "hook", "ETCD_PASSWORD": "wrong"}, {}):
            self.expect_unusable(self.hooks(**login), self.address, "ETCD_PASSWORD")
        hooks = self.hooks(ETCD_USERNAME="hook", ETCD_PASSWORD="the-password")
        self.expect_unusable(hooks, self.address, "--prefix=true readwrite ''")
        self.etcdctl("--user", "root:root", "role", "grant-permission", "hook", "--prefix=true",
                     "readwrite", "")
        self.expect_working(hooks)
