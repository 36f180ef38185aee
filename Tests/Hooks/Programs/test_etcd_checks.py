"""Both webhooks report an etcd cluster that refuses writes, and say what to change."""

from etcd_server import EtcdServer
from redis_topologies import Server
from store_checks import DURABLE, Case
from webhook_process import LOCKS, PERMITS


class Etcd(Case):
    def server(self, *options):
        server = self.enterContext(EtcdServer("--bcrypt-cost", "4", *options, program="etcd"))
        self.address = server.address
        return server

    def hooks(self, **variables):
        queue = self.enterContext(Server(*DURABLE))
        etcd = ("--lock-mode", "etcd", "--etcd-addresses", self.address)
        return [self.start(LOCKS, *etcd, **variables),
                self.start(PERMITS, *etcd, "--queue-redis-address", queue.address, "--redis-timeout", "30s", **variables)]

    def test_the_check_does_not_raise_the_revision(self):
        server = self.server()
        hooks = self.hooks()
        self.expect_no_findings(hooks)
        self.assertEqual(server.status()["header"]["revision"], 1)
        self.expect_working(hooks)

    def test_the_nospace_alarm(self):
        server = self.server("--quota-backend-bytes", "200000")
        # The value exceeds the quota by itself, so it raises the alarm without being stored.
        server.etcdctl("put", "large", input="x" * 300_000, check=False)
        hooks = self.hooks()
        self.expect_unusable(hooks, self.address, "NOSPACE", "alarm disarm")
        server.etcdctl("alarm", "disarm")
        self.expect_working(hooks)

    def test_users_and_roles(self):
        server = self.server()
        for command in ("user add root:root", "user grant-role root root", "role add hook",
                        "user add hook:the-password", "user grant-role hook hook",
                        "role grant-permission hook --prefix=true read ", "auth enable"):
            server.etcdctl(*command.split(" "))
        for login in ({"ETCD_USERNAME": "hook", "ETCD_PASSWORD": "wrong"}, {}):
            self.expect_unusable(self.hooks(**login), self.address, "ETCD_PASSWORD")
        hooks = self.hooks(ETCD_USERNAME="hook", ETCD_PASSWORD="the-password")
        self.expect_unusable(hooks, self.address, "--prefix=true readwrite ''")
        server.etcdctl("--user", "root:root", "role", "grant-permission", "hook", "--prefix=true", "readwrite", "")
        self.expect_working(hooks)
