"""Real Redis servers as people run them: alone, with replicas, as a cluster, and failing over behind one address."""

import contextlib

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from fault_proxy import FaultProxy
from local_process import Process
from testbed import TIMEOUT, eventually, free_port


class Server(Process):
    """Calling it runs a command and returns the reply, without redis-py's conversions."""

    def __init__(self, *options, program="redis-8-server", password=None, host="127.0.0.1", port=None):
        self.port = port or free_port()
        self.address = f"{host}:{self.port}"
        self.client = redis.Redis(host, self.port, password=password, socket_timeout=TIMEOUT,
                                  retry=Retry(NoBackoff(), 0), decode_responses=True, protocol=2)
        self.client.response_callbacks.clear()
        login = ("--requirepass", password, "--masterauth", password) if password else ()
        # Redis checks the timeouts of blocked clients `hz` times a second.
        super().__init__(program, "--port", self.port, "--bind", host, "--save", "", "--hz", "50",
                         "--repl-diskless-sync-delay", "0", *login, *options)

    def __call__(self, *words):
        return self.client.execute_command(*words)

    def start(self):
        """Returns once the server is ready. After `kill`, it has the same port and loads what it had saved."""
        self.client.connection_pool.disconnect()
        super().start()
        self.wait_for_log("Ready to accept")

    def stop(self):
        self.client.close()
        super().stop()

    def wait_for_replica(self):
        """Returns once a replica has applied all earlier writes."""
        offset = self("ROLE")[1]
        eventually(lambda: any(int(replica[2]) >= offset for replica in self("ROLE")[2]), "the replica catches up")

    def wait_for_replicas(self, count):
        """Returns once `count` replicas have applied all earlier writes. It blocks while writes are paused."""
        # WAIT covers only what precedes this connection's last replicated command.
        self.client.pipeline(transaction=False).publish("replication-barrier", "").wait(count, 0).execute()

    def wait_for_blocked_clients(self, count):
        eventually(lambda: f"blocked_clients:{count}\r" in self("INFO", "clients"), f"{count} clients are blocked")

    def calls(self, command):
        """Returns how often the server has run a command, which is named in lower case."""
        return int(self("INFO", "commandstats").partition(f"cmdstat_{command}:calls=")[2].partition(",")[0] or 0)


@contextlib.contextmanager
def replicated(count, *options, **settings):
    """Runs a primary and `count` replicas. The block gets the primary and the list of replicas, synchronized."""
    with contextlib.ExitStack() as stack:
        primary = stack.enter_context(Server(*options, **settings))
        replicas = [stack.enter_context(Server(*options, "--replicaof", "127.0.0.1", primary.port, **settings))
                    for _ in range(count)]
        for replica in replicas:
            eventually(lambda: replica("ROLE")[3] == "connected", "the replica has synchronized")
        primary.wait_for_replicas(count)
        yield primary, replicas


class Cluster(contextlib.ExitStack):
    """Three primaries with a third of the slots each, and optionally a replica for each."""

    def __init__(self, *options, replicated=False, node_timeout=60_000, **settings):
        super().__init__()
        self.options, self.settings, self.nodes = (*options, "--cluster-node-timeout", node_timeout), settings, []
        self.primaries = [self.add_node(16384 * index // 3, 16384 * (index + 1) // 3 - 1) for index in range(3)]
        self.replicas = [self.add_node() for _ in range(3 * replicated)]
        self.wait_until_joined()
        for primary, replica in zip(self.primaries, self.replicas, strict=False):
            replica("CLUSTER", "REPLICATE", primary.id)
        for node in self.nodes:
            eventually(lambda: node("CLUSTER", "NODES").count("slave") == len(self.replicas), "the roles are known")
        for replica in self.replicas:
            eventually(lambda: replica("ROLE")[3] == "connected", "the replica has synchronized")

    def add_node(self, *slots):
        bus = free_port()
        node = self.enter_context(Server(
            "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-ping-interval", 100,
            "--repl-ping-replica-period", 1, *self.options, **self.settings))
        node.id = node("CLUSTER", "MYID")
        node("CLUSTER", "SET-CONFIG-EPOCH", len(self.nodes) + 1)
        if slots:
            node("CLUSTER", "ADDSLOTSRANGE", *slots)
        for other in self.nodes:
            other("CLUSTER", "MEET", "127.0.0.1", node.port, bus)
        self.nodes.append(node)
        return node

    def wait_until_joined(self):
        for node in self.nodes:
            eventually(lambda: all(other.id in node("CLUSTER", "NODES") for other in self.nodes), "the nodes meet")
            eventually(lambda: "cluster_state:ok" in node("CLUSTER", "INFO"), "the cluster is up")

    def slot(self, key):
        return self.primaries[-1]("CLUSTER", "KEYSLOT", key)

    @contextlib.contextmanager
    def migration(self, slot, source, target):
        """Keeps a slot migrating for the block, which gets a function that moves keys. Then it moves the rest."""
        def move(*keys):
            source("MIGRATE", "127.0.0.1", target.port, "", 0, TIMEOUT * 1000, "KEYS", *keys)

        target("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id)
        source("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id)
        yield move
        while keys := source("CLUSTER", "GETKEYSINSLOT", slot, 1):
            move(*keys)
        for node in target, source:
            node("CLUSTER", "SETSLOT", slot, "NODE", target.id)
        # The next migration needs a higher epoch than this one.
        for node in self.primaries:
            eventually(lambda: any(first <= slot <= last and owner[1] == target.port
                                   for first, last, owner, *_ in node("CLUSTER", "SLOTS")), "the owner is known")


class Failover(contextlib.ExitStack):
    """A primary and its replica behind one address.

    A TCP proxy stands in for a Kubernetes Service or a managed endpoint: new connections reach the
    current primary, and open ones stay where they are.
    """

    KINDS = ("demoted", "frozen", "killed")

    def __init__(self, *options):
        super().__init__()
        self.primary, (self.replica,) = self.enter_context(replicated(1, *options))
        service = self.enter_context(FaultProxy(lambda _: self.primary.port))
        self.port, self.address = service.port, service.address

    def fail_over(self, kind):
        """Promotes the replica and moves the address. `kind` says what becomes of the old primary."""
        {"demoted": lambda: self.primary("REPLICAOF", "127.0.0.1", self.replica.port),
         "running": lambda: None, "frozen": self.primary.freeze, "killed": self.primary.kill}[kind]()
        self.replica("REPLICAOF", "NO", "ONE")
        self.primary, self.replica = self.replica, self.primary
