"""Real Redis servers as people run them: a cluster, and a primary that fails over behind one address."""

import contextlib
import signal
import socket
import threading

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from local_process import Process
from testbed import TIMEOUT, eventually, free_port


class Server(Process):
    """Calling it runs a command and returns the reply, without redis-py's conversions."""

    def __init__(self, *options, program="redis-8-server", password=None):
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        login = ("--requirepass", password, "--masterauth", password) if password else ()
        super().__init__(program, "--port", self.port, "--bind", "127.0.0.1", "--save", "", "--hz", "50",
                         "--repl-diskless-sync-delay", "0", *login, *options)
        self.client = redis.Redis("127.0.0.1", self.port, password=password, socket_timeout=TIMEOUT,
                                  retry=Retry(NoBackoff(), 0), decode_responses=True, protocol=2)
        self.client.response_callbacks.clear()
        self.wait_until(lambda: "Ready to accept" in self.output, "the server starts")

    def __call__(self, *words):
        return self.client.execute_command(*words)

    def freeze(self):
        self.process.send_signal(signal.SIGSTOP)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.client.close()
        super().stop()

    def wait_for_replica(self):
        """Returns once a replica has applied all earlier writes."""
        offset = self("ROLE")[1]
        eventually(lambda: any(int(replica[2]) >= offset for replica in self("ROLE")[2]), "the replica catches up")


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
        node = Server("--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-ping-interval", 100,
                      "--repl-ping-replica-period", 1, *self.options, **self.settings)
        self.callback(node.stop)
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

    A TCP forwarder stands in for a Kubernetes Service or a managed endpoint: new connections reach the
    current primary, and open ones stay where they are.
    """

    KINDS = ("demoted", "frozen", "killed")

    def __init__(self, *options):
        super().__init__()
        self.primary = Server(*options)
        self.callback(self.primary.stop)
        self.replica = Server(*options, "--replicaof", "127.0.0.1", self.primary.port)
        self.callback(self.replica.stop)
        eventually(lambda: self.replica("ROLE")[3] == "connected", "the replica has synchronized")
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        listener = self.enter_context(socket.create_server(("127.0.0.1", self.port)))
        self.callback(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def fail_over(self, kind):
        """Promotes the replica and moves the address. `kind` says what becomes of the old primary."""
        {"demoted": lambda: self.primary("REPLICAOF", "127.0.0.1", self.replica.port),
         "frozen": self.primary.freeze, "killed": self.primary.kill}[kind]()
        self.replica("REPLICAOF", "NO", "ONE")
        self.primary, self.replica = self.replica, self.primary

    def _accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(listener.accept()[0],), daemon=True).start()

    def _serve(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.primary.port)) as server:
            replies = threading.Thread(target=self._copy, args=(server, client), daemon=True)
            replies.start()
            self._copy(client, server)
            replies.join()

    @staticmethod
    def _copy(source, target):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
