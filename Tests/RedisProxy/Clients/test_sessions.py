"""What a client expects of its own connection, although the proxy shares connections."""

import unittest

from redis_topologies import Server, replicated
from servers import DEBUG, REDIS, REPLICA_CONNECTIONS, Proxy, RawClient, run_once
from testbed import eventually, size

OK = b"+OK\r\n"
PONG = b"+PONG\r\n"


def records(reply):
    """Parses the reply to CLIENT LIST or CLIENT INFO."""
    text = reply.decode().split("\r\n", 1)[1].removeprefix("txt:")
    return [dict(field.split("=", 1) for field in line.split()) for line in text.split("\n") if line.strip()]


def statistic(server, name):
    return int(server("INFO", "everything").split(f"{name}:")[1].split()[0])


class SessionTests:
    """A subclass provides `program`.

    A test uses the class's server and proxy, with user names of its own, unless it starts another pair.
    """

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(program=cls.program))
        cls.proxy = cls.enterClassContext(Proxy(cls.server))

    def start(self, *arguments, proxy=()):
        self.server = self.enterContext(Server(*arguments, program=self.program))
        self.proxy = self.enterContext(Proxy(self.server, *proxy))

    def start_with_replica(self):
        self.server, (self.replica,) = self.enterContext(replicated(1, program=self.program))
        self.proxy = self.enterContext(Proxy(self.server))

    def connect(self, *commands):
        raw = self.enterContext(RawClient(self.proxy.port))
        for command in commands:
            self.assertNotEqual(raw(*command.split())[:1], b"-", command)
        return raw

    def assert_closed_without_reply(self, raw):
        self.assertEqual(raw.read_to_end(), b"")

    # A lost server

    def test_invalidations_are_redirected_to_a_client_that_subscribes_before_or_after(self):
        self.start(proxy=("--threads", 2))
        for subscribes_first in (True, False):
            listener, reader = self.connect(), self.connect()
            tracking = ("CLIENT", "TRACKING", "ON", "REDIRECT", int(listener("CLIENT", "ID")[1:]))
            if subscribes_first:
                listener("SUBSCRIBE", "__redis__:invalidate")
            self.assertEqual(reader(*tracking), OK)
            listener("SUBSCRIBE", "__redis__:invalidate")
            reader("GET", "cached")
            self.server("SET", "cached", 1)
            self.assertTrue(listener.reply().endswith(RawClient.encode("cached")))
        unknown = ("CLIENT", "TRACKING", "ON", "REDIRECT", 1 << 50)
        self.assertEqual(self.connect()(*unknown), run_once(self.server, *unknown))

    def test_a_login_keeps_a_database_that_its_user_may_not_select(self):
        self.server("ACL", "SETUSER", "limited", "on", ">secret", "~*", "+get")
        commands = ("SELECT 9", "SET k nine", "AUTH limited wrong", "AUTH limited secret", "GET k", "SELECT 8",
                    "SELECT 9", "GET k")
        with RawClient(self.server.port) as direct:
            through = self.connect()
            for command in commands:
                self.assertEqual(through(*command.split()), direct(*command.split()), command)

    def test_a_lost_server_closes_clients_in_every_state(self):
        self.start()
        clients = [
            self.connect(*commands) for commands in (
                ["PING"], ["SELECT 1", "GET a"], ["BLPOP none 0.001"], ["WATCH a"], ["MULTI", "INCR a"],
                ["SUBSCRIBE c"], ["HELLO 3", "SUBSCRIBE c"])]
        blocked, waiting, pipelined = self.connect(), self.connect("SET a 1"), self.connect()
        blocked.send_command("BLPOP", "q", 0)
        waiting.send_command("WAIT", 1, 0)
        self.server.wait_for_blocked_clients(2)
        self.server.freeze()
        pipelined.send(RawClient.encode("INCR", "n") * 10)
        self.proxy.wait_for_metric('redis_pending_commands{upstream="primary"}', 10)
        # Killed while frozen, so that it cannot reply.
        self.server.kill()
        for raw in (*clients, blocked, waiting, pipelined):
            self.assert_closed_without_reply(raw)
        early = self.connect()
        early.send_command("PING")
        self.server.start()
        self.assertEqual(early.reply(), PONG)

    def test_one_closed_connection_does_not_close_the_clients_of_others(self):
        self.start()
        first = self.connect("BLPOP none 0.001")
        # Each takes a connection, and one of them takes the one that `first` has used.
        holders = [self.connect("MULTI") for _ in range(2)]
        self.assertEqual(holders[1]("DISCARD"), OK)
        (idle,) = [record for record in records(run_once(self.server, "CLIENT", "LIST")) if record["cmd"] == "discard"]
        self.assertEqual(self.server("CLIENT", "KILL", "ID", idle["id"]), 1)
        self.assert_closed_without_reply(holders[1])
        self.assertEqual(first("PING"), PONG)

    def test_a_client_without_a_server_is_closed_after_the_connect_timeout(self):
        self.start(proxy=("--connect-timeout", "100ms"))
        self.server.kill()
        commands = ["GET a", "BLPOP q 0", "MULTI", "SUBSCRIBE c", "HELLO 3", "AUTH u p", "CLIENT LIST"]
        clients = [self.connect() for _ in commands]
        for raw, command in zip(clients, commands, strict=True):
            raw.send_command(*command.split())
        for raw in clients:
            self.assert_closed_without_reply(raw)

    def test_the_loading_error_is_passed_on(self):
        self.start(*DEBUG, "--key-load-delay", 1000, "--loading-process-events-interval-bytes", 1024,
                   "--rdbcompression", "no")
        self.server("CONFIG", "SET", "key-load-delay", 0)
        self.server("DEBUG", "POPULATE", 2000, "key", 1024)
        self.server("SAVE")
        self.server("CONFIG", "SET", "key-load-delay", 100_000)
        self.enterContext(RawClient(self.server.port)).send_command("DEBUG", "RELOAD", "NOSAVE")
        eventually(lambda: run_once(self.server, "GET", "a").startswith(b"-LOADING"), "the server is loading")
        raw = self.connect("HELLO 3", "SELECT 1")
        for words in [("GET", "a"), ("BLPOP", "q", 0), ("GET", "a")]:
            self.assertEqual(raw(*words), run_once(self.server, *words))

    # WAIT and WAITAOF

    def test_wait_confirms_only_replicated_writes(self):
        self.start_with_replica()
        self.server("ACL", "SETUSER", "app", "on", ">p", "~app:*", "+@read", "+@write", "+wait", "+eval")
        clients = [self.connect(*commands) for commands in (
            [], [], [], [], [], ["HELLO 3"], ["AUTH app p"], ["AUTH app p"])]
        plain, script, transaction, long, watching, tracking, limited, limited_script = clients
        listener = self.connect("PSUBSCRIBE *")
        self.replica.freeze()
        plain("SET", "a", 1)
        for raw in script, limited_script:
            raw("EVAL", "redis.call('incr', KEYS[1])", 1, "app:n")
        for command in ("MULTI", "INCR n", "EXEC"):
            transaction(*command.split())
        # Takes the connection that carried the transaction.
        self.connect("MULTI")
        long("SET", "long", bytes(300_000))
        for raw, command in (watching, "WATCH a"), (tracking, "CLIENT TRACKING ON"):
            raw("SET", "b", 1)
            self.assertEqual(raw(*command.split()), OK)
        limited("SET", "app:a", 1)
        for raw in clients * 2:
            self.assertEqual(raw("WAIT", 1, 10), b":0\r\n", clients.index(raw))
        for command in ("INCR n", "MULTI", "WAIT 1 0"):
            plain(*command.split())
        self.assertEqual(plain("EXEC"), b"*1\r\n:0\r\n")
        self.replica.resume()
        for raw in clients:
            self.assertEqual(raw("WAIT", 1, 0), b":1\r\n", clients.index(raw))
        self.assertEqual(listener("PING"), b"*2\r\n$4\r\npong\r\n$0\r\n\r\n")
        self.assertEqual(self.server("KEYS", "*barrier*"), [])

    def test_waitaof_confirms_only_synced_writes(self):
        self.start("--appendonly", "yes", "--appendfsync", "no")
        raw = self.connect("SET a 1")
        self.assertEqual(raw("WAITAOF", 1, 0, 10), b"*2\r\n:0\r\n:0\r\n")
        self.server("CONFIG", "SET", "appendfsync", "always")
        raw("SET", "a", 2)
        self.assertEqual(raw("WAITAOF", 1, 0, 0), b"*2\r\n:1\r\n:0\r\n")

    def test_wait_in_a_transaction_needs_no_scripts(self):
        self.server("ACL", "SETUSER", "scriptless", "on", ">p", "~app:*", "+@all", "-@scripting")
        raw = self.connect("AUTH scriptless p", "SET app:a 1", "MULTI", "SET app:b 1", "WAIT 0 0")
        self.assertEqual(raw("EXEC"), b"*2\r\n+OK\r\n:0\r\n")

    def test_wait_fails_if_no_barrier_is_allowed(self):
        self.server("ACL", "SETUSER", "counter", "on", ">p", "~*", "+incr", "+wait")
        raw = self.connect("AUTH counter p", "INCR n")
        self.assertRegex(raw("WAIT", 0, 0), b"^-ERR redis-proxy: cannot confirm.*NOPERM")
        self.assertEqual(raw("INCR", "n"), b":2\r\n")

    def test_wait_does_not_confirm_writes_that_a_restart_has_lost(self):
        self.server, (replica,) = self.enterContext(replicated(1, program=self.program))
        # With split reads an idle client outlives the primary.
        self.proxy = self.enterContext(Proxy(self.server, reader=replica))
        raw = self.connect("SET a 1")
        self.server.kill()
        self.server.start()
        self.connect("SET b 1")
        self.assertEqual(raw("SET", "c", 1), OK)
        raw.send_command("WAIT", 1, 0)
        self.assert_closed_without_reply(raw)

    # Logins

    def test_user_names_are_compared_as_bytes(self):
        for name in "\u00e9", "e\u0301":
            self.server("ACL", "SETUSER", name, "on", ">p", "+acl|whoami")
            self.assertEqual(self.connect(f"AUTH {name} p")("ACL", "WHOAMI").split(b"\r\n")[1], name.encode())

    def test_logins_share_connections(self):
        self.start()
        self.server("ACL", "SETUSER", "app", "on", ">p", "~*", "+@all")
        self.proxy.wait_until_idle()
        before = statistic(self.server, "total_connections_received")
        for _ in range(size(40, 200)):
            self.connect("AUTH app p", "GET a").close()
        together = [self.connect() for _ in range(40)]
        for raw in together:
            raw.send_command("AUTH", "app", "p")
        self.assertEqual({raw.reply() for raw in together}, {OK})
        self.assertLessEqual(statistic(self.server, "total_connections_received") - before, 3)

    def test_a_revoked_login_is_refused_at_once(self):
        for revocation in (["resetpass", ">new"], ["<p"], ["off"]):
            self.server("ACL", "SETUSER", "app", "reset", "on", ">p", ">other", "~*", "+@all")
            sessions = [self.connect("AUTH app p") for _ in range(3)]
            self.server("ACL", "SETUSER", "app", *revocation)
            for login in ("AUTH app p", "HELLO 2 AUTH app p", "HELLO 3 AUTH app p"):
                raw = self.connect()
                self.assertIn(b"-WRONGPASS", raw(*login.split()))
                self.assertEqual(raw("ACL", "WHOAMI"), b"$7\r\ndefault\r\n")
            for raw in sessions:
                self.assertEqual(raw("ACL", "WHOAMI"), b"$3\r\napp\r\n")
                self.assertEqual(raw("BLPOP", "none", "0.001"), b"*-1\r\n")
        # It needs a new connection, for which its password is no longer valid.
        sessions[0].send_command("SELECT", 1)
        self.assert_closed_without_reply(sessions[0])

    def test_a_deleted_user_is_disconnected_with_split_reads(self):
        self.server, (replica,) = self.enterContext(replicated(1, program=self.program))
        self.proxy = self.enterContext(Proxy(self.server, reader=replica))
        for server in self.server, replica:
            server("ACL", "SETUSER", "app", "on", ">p", "~*", "+@all")
        raw, other = self.connect("AUTH app p", "GET a"), self.connect("SET a 1")
        self.server("ACL", "DELUSER", "app")
        self.assert_closed_without_reply(raw)
        self.assertEqual(other("PING"), PONG)

    # Long scripts

    def test_a_long_script_can_be_stopped(self):
        self.start("--busy-reply-threshold", 10)
        loop = "local stop = redis.call('time')[1] + 100 while redis.call('time')[1] + 0 < stop do end"
        self.server("FUNCTION", "LOAD", f"#!lua name=l\nredis.register_function('f', function() {loop} end)")
        runner, other = self.connect("SELECT 1"), self.connect("SELECT 1", "GET a")

        def run(*words):
            runner.send_command(*words)
            # Each attempt gets a reply, also one that arrives right behind the script.
            eventually(lambda: other("GET", "a").startswith(b"-BUSY"), "the server is busy")

        for script, kind in (("EVAL", loop, 0), "SCRIPT"), (("FCALL", "f", 0), "FUNCTION"):
            run(*script)
            self.assertIn(b"-BUSY", self.connect()("EVAL", "return 1", 0))
            self.assertEqual(other(kind, "KILL"), OK)
            self.assertIn(b"killed by user", runner.reply())
            self.assertEqual(other("GET", "a"), b"$-1\r\n")
        run("EVAL", "redis.call('set', 'a', 1) " + loop, 0)
        self.assertIn(b"-UNKILLABLE", other("SCRIPT", "KILL"))
        other.send_command("SHUTDOWN", "NOSAVE")
        for raw in other, runner:
            self.assert_closed_without_reply(raw)

    # CLIENT

    def test_client_list_and_info_describe_the_clients(self):
        self.start(proxy=("--threads", 2))
        direct = self.enterContext(RawClient(self.server.port))
        direct("CLIENT", "SETNAME", "direct")
        (expected,) = records(direct("CLIENT", "INFO"))
        idle = self.connect("CLIENT SETNAME idle", "SELECT 2", "GET a")
        blocked = self.connect("CLIENT SETNAME blocked")
        blocked.send_command("BLPOP", "q", 0)
        self.server.wait_for_blocked_clients(1)
        self.connect("CLIENT SETNAME subscriber", "SUBSCRIBE c")
        caller = self.connect("HELLO 3 SETNAME caller")
        listed = {record["name"]: record for record in records(caller("CLIENT", "LIST"))}
        self.assertEqual(
            {name: (record["flags"], record["db"], record["cmd"]) for name, record in listed.items() if name},
            {"direct": ("N", "0", "client|info"), "idle": ("N", "2", "get"), "blocked": ("b", "0", "blpop"),
             "subscriber": ("P", "0", "subscribe"), "caller": ("N", "0", "client|list")})
        (info,) = records(idle("CLIENT", "INFO"))
        for record in (info, *listed.values()):
            self.assertEqual(list(record), list(expected))
        self.assertEqual(idle("CLIENT", "ID"), b":%s\r\n" % info["id"].encode())
        self.assertEqual(info["addr"], "%s:%d" % idle.socket.getsockname())
        for words, names in [(("TYPE", "pubsub"), ["subscriber"]),
                             (("ID", expected["id"], info["id"]), ["direct", "idle"])]:
            self.assertEqual([record["name"] for record in records(caller("CLIENT", "LIST", *words))], names)
        # The server knows the name while the client blocks, and only then.
        self.assertIn(b"name=blocked", direct("CLIENT", "LIST"))
        direct("RPUSH", "q", "x")
        self.assertEqual(blocked.reply(), b"*2\r\n$1\r\nq\r\n$1\r\nx\r\n")
        self.assertEqual(blocked("PING"), PONG)
        self.assertNotIn(b"name=blocked", direct("CLIENT", "LIST"))

    def test_client_kill_and_unblock_reach_only_their_target(self):
        self.start(proxy=("--threads", 2))
        self.server("ACL", "SETUSER", "app", "on", ">p", "~*", "+@all", "-@dangerous")
        caller, bystander = self.connect("PING"), self.connect("PING")
        blocked = self.connect()
        number = int(blocked("CLIENT", "ID")[1:])
        self.assertEqual(caller("CLIENT", "UNBLOCK", number), b":0\r\n")
        for reason, reply in ("TIMEOUT", b"*-1"), ("ERROR", b"-UNBLOCKED"):
            blocked.send_command("BLPOP", "q", 0)
            self.server.wait_for_blocked_clients(1)
            self.assertEqual(caller("CLIENT", "UNBLOCK", number, reason), b":1\r\n")
            self.assertIn(reply, blocked.reply())
        users = [self.connect("AUTH app p", "PING") for _ in range(5)]
        for words in [("KILL", "ID", number), ("UNBLOCK", number), ("LIST",)]:
            self.assertIn(b"-NOPERM", users[0]("CLIENT", *words))
        by_address, subscriber = self.connect("PING"), self.connect("SUBSCRIBE c")
        for words, reply, victims in [
            (("ID", number), b":1\r\n", [blocked]),
            (("%s:%d" % by_address.socket.getsockname(),), OK, [by_address]),
            (("TYPE", "pubsub"), b":1\r\n", [subscriber]),
            (("USER", "app"), b":5\r\n", users),
            (("ID", int(caller("CLIENT", "ID")[1:])), b":0\r\n", []),
            (("ID", int(caller("CLIENT", "ID")[1:]), "SKIPME", "no"), b":1\r\n", [caller]),
        ]:
            self.assertEqual(caller("CLIENT", "KILL", *words), reply, words)
            for raw in victims:
                self.assert_closed_without_reply(raw)
            self.assertEqual(bystander("PING"), PONG)

    def test_monitor_shows_reads_although_they_are_split(self):
        self.server, (replica,) = self.enterContext(replicated(1, program=self.program))
        self.proxy = self.enterContext(Proxy(self.server, "--threads", 2, reader=replica))
        self.proxy.wait_for_metric(REPLICA_CONNECTIONS, 2)
        monitor = self.connect("MONITOR")
        clients = [self.connect("GET watched") for _ in range(2)]
        self.server("ECHO", "last")
        lines = []
        while b'"last"' not in (line := monitor.reply()):
            lines.append(line)
        self.assertEqual(sum(b'"watched"' in line for line in lines), 2)
        monitor.close()
        eventually(lambda: clients[0]("STRLEN", "a") and replica.calls("strlen"), "reads go to the replica again")


class Redis8(SessionTests, unittest.TestCase):
    program = REDIS
