"""Both webhooks report a Redis server that loses data or refuses writes, and say what to change."""

import re
import tempfile

from etcd_server import EtcdServer
from local_process import Process
from redis_topologies import Server
from store_checks import DURABLE, UNCHECKED, UNSAFE, UNUSABLE, Case, findings
from testbed import ROOT, eventually, free_port
from webhook_process import LOCKS, PERMITS

NO_CONFIG = ("--rename-command", "CONFIG", "")
NO_INFO = ("--rename-command", "INFO", "")
LOGIN = {"REDIS_USERNAME": "hook", "REDIS_PASSWORD": "the-password"}


class Redis8(Case):
    program = "redis-8-server"

    @classmethod
    def setUpClass(cls):
        # Stores the semaphore's locks, so that its findings about Redis come from the permits alone.
        cls.etcd = cls.enterClassContext(EtcdServer())

    def server(self, *options):
        return self.enterContext(Server(*options, program=self.program))

    def hooks(self, address, *options, **variables):
        """Starts a hook with its locks at `address`, and one with only its permits there."""
        options = ("--redis-timeout", "30s", *options)
        return [self.start(LOCKS, "--redis-addresses", address, *options, **variables),
                self.start(PERMITS, "--lock-mode", "etcd", "--etcd-addresses", self.etcd.address,
                           "--etcd-timeout", "30s", "--queue-redis-address", address, *options, **variables)]

    def user(self, server, rules):
        server("ACL", "SETUSER", "hook", "on", ">the-password", *rules.split())

    def test_the_check_writes_nothing(self):
        server = self.server(*DURABLE)
        hooks = self.hooks(server.address)
        self.expect_no_findings(hooks)
        persistence = dict(re.findall(r"(\w+):(\S+)", server("INFO", "persistence")))
        self.assertEqual(persistence["rdb_changes_since_last_save"], "0")
        self.assertEqual(persistence["aof_current_size"], persistence["aof_base_size"])
        self.expect_working(hooks)
        self.assertEqual(server("GET", f"_fence/team-a/{LOCKS}"), "1")

    def test_eviction_is_found_through_info_or_config(self):
        for policy, hidden in (("volatile-lru", NO_CONFIG), ("allkeys-random", NO_INFO)):
            server = self.server("--maxmemory", "64mb", "--maxmemory-policy", policy, *hidden)
            for hook in self.hooks(server.address):
                self.expect(hook, UNSAFE, server.address, "may evict", policy, "noeviction")
                self.expect(hook, UNSAFE, server.address, "set appendonly yes")
                hook.wait_until_ready()

    def test_nothing_is_evicted_without_a_memory_limit(self):
        server = self.server(*DURABLE, "--maxmemory-policy", "allkeys-lru")
        self.expect_no_findings(self.hooks(server.address))

    def test_hidden_settings_are_reported_as_unchecked(self):
        server = self.server(*NO_CONFIG, *NO_INFO)
        locks, permits = self.hooks(server.address)
        for hook in (locks, permits):
            self.expect(hook, UNSAFE, server.address, "eviction policy could not be checked")
            self.expect(hook, UNSAFE, server.address, "persistence could not be checked")
        self.expect_working([permits])
        self.expect(locks, UNUSABLE, server.address, "allow INFO")
        self.assertIn("allow INFO", locks.review("pod", "key")["status"]["message"])

    def cluster_node(self, slots):
        server = self.server("--cluster-enabled", "yes", "--cluster-port", free_port())
        if slots:
            server("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        return server

    def test_cluster_mode(self):
        for slots, database in ((True, 0), (False, 0), (False, 1)):
            server = self.cluster_node(slots)
            self.expect_unusable(self.hooks(f"redis://{server.address}/{database}"), server.address,
                                 "in cluster mode", "cluster-enabled no")

    def test_cluster_mode_with_all_keys_in_one_slot_is_refused_too(self):
        server = self.cluster_node(slots=True)
        self.expect_unusable(self.hooks(server.address, "--key-prefix", "{hooks}"), server.address, "in cluster mode")

    def test_refused_writes_make_the_hook_unready_until_they_are_fixed(self):
        for options, phrase, fix in (
                (("--maxmemory", "1"), "raise maxmemory", "CONFIG SET maxmemory 0"),
                (("--min-replicas-to-write", "1"), "set min-replicas-to-write 0",
                 "CONFIG SET min-replicas-to-write 0")):
            server = self.server(*DURABLE, *options)
            hooks = self.hooks(server.address)
            self.expect_unusable(hooks, server.address, phrase)
            server(*fix.split())
            self.expect_working(hooks)

    def test_a_promoted_replica_keeps_permits_at_once_and_locks_after_a_restart(self):
        server = self.server(*DURABLE)
        server("REPLICAOF", "127.0.0.1", free_port())
        locks, permits = self.hooks(server.address)
        self.expect_unusable([locks, permits], server.address, "is a replica")
        server("REPLICAOF", "NO", "ONE")
        self.expect_working([permits])
        self.expect_unusable([locks], server.address, "promoted", "restart it")
        server.kill()
        server.start()
        self.expect_working([locks])

    def test_a_failed_save(self):
        server = self.server("--save", "3600 1")
        (server.directory / "dump.rdb").mkdir()
        server("BGSAVE")
        eventually(lambda: "rdb_last_bgsave_status:err" in server("INFO"), "the save fails")
        self.expect_unusable(self.hooks(server.address), server.address, "MISCONF", "free disk space")

    def test_a_writable_replica(self):
        server = self.server("--replicaof", "127.0.0.1", free_port(), "--replica-read-only", "no")
        self.expect_unusable(self.hooks(server.address), server.address, "is a replica")

    def test_acl_rules_that_prevent_admissions(self):
        server = self.server(*DURABLE)
        self.user(server, "~* +@all -@scripting")
        hooks = self.hooks(server.address, **LOGIN)
        self.expect_unusable(hooks, server.address, "+eval +evalsha")
        self.user(server, "+@all -pexpire")
        self.expect_unusable(hooks, server.address, "denied or renamed", "+pexpire")
        self.user(server, "+@all resetkeys ~other:* %R~*")
        self.expect_unusable(hooks, server.address, "grant it ~*")
        self.user(server, "resetkeys ~team-a/* ~*/team-a/* ~*_check/* -zrank")
        for hook in hooks:
            self.expect(hook, UNSAFE, server.address, "grant the ACL user +zrank")
        self.expect_working(hooks)

    def test_the_documented_acl_is_sufficient(self):
        page = (ROOT / "docs/how-to/stores.md").read_text()
        tenant = re.search(r"ACL SETUSER team-a .*?```", page, re.DOTALL)[0]
        commands = " ".join(re.findall(r"\+[a-z|]+", tenant))
        additions = re.search(r"needs the same commands, and `(.*?)`", page)[1]
        for name, options in ((LOCKS, ()), (PERMITS, ("--queue-redis-address",))):
            server = self.server(*DURABLE)
            self.user(server, f"resetchannels {commands} {additions}")
            hook = self.start(name, "--redis-timeout", "30s", "--redis-addresses", server.address,
                              *(options and (*options, server.address)), **LOGIN)
            self.expect_no_findings([hook])
            self.expect_working([hook])

    def test_a_wrong_or_missing_password(self):
        server = self.server("--requirepass", "another")
        for login in ({"REDIS_PASSWORD": "the-password"}, {}):
            hooks = self.hooks(server.address, **login)
            self.expect_unusable(hooks, server.address, "REDIS_PASSWORD")
            for hook in hooks:
                self.assertNotIn("the-password", hook.output + hook.get("/readyz").text)

    def test_a_server_that_is_down_at_start_is_checked_later(self):
        server = self.server("--maxmemory", "64mb", "--maxmemory-policy", "volatile-ttl")
        server.kill()
        hooks = self.hooks(server.address)
        for hook in hooks:
            self.expect(hook, UNCHECKED, server.address)
        server.start()
        for hook in hooks:
            self.expect(hook, UNSAFE, server.address, "volatile-ttl")

    def test_one_unusable_server_of_three_is_reported_but_tolerated(self):
        servers = [self.server(*DURABLE), self.server("--maxmemory", "1"), self.server(*DURABLE)]
        hook = self.start(LOCKS, "--redis-timeout", "30s", "--redis-addresses",
                          ",".join(server.address for server in servers))
        self.expect(hook, UNUSABLE, servers[1].address, "out of memory")
        self.expect_working([hook])
        servers[2]("CONFIG", "SET", "maxmemory", 1)
        self.expect_unusable([hook], servers[2].address, "out of memory")
        self.assertEqual(len(findings(hook, UNUSABLE)), 2, "each finding is logged once")

    def test_a_sentinel(self):
        port = free_port()
        with tempfile.NamedTemporaryFile() as configuration:
            self.enterContext(Process(self.program, configuration.name, "--sentinel", "--port", port))
            self.expect_unusable(self.hooks(f"127.0.0.1:{port}"), f"127.0.0.1:{port}", "Sentinel")
