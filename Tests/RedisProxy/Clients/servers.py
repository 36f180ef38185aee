"""Real servers, the proxy, and a client that shows replies byte for byte."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

from testbed import PROGRAMS, ROOT, TIMEOUT, eventually, free_port

# Values for `executable` of `Redis` and `Stack.replicated`.
REDIS_8 = ROOT / ".build/tools/redis-8-server"
VALKEY = ROOT / ".build/tools/valkey-server"
REDIS = os.environ.get("REDIS_SERVER", REDIS_8)

# Metrics of the proxy.
CLIENTS = 'tcp_connections{peer="client"}'
PRIMARY_CONNECTIONS = 'tcp_connections{peer="primary"}'
REPLICA_CONNECTIONS = 'tcp_connections{peer="replica"}'
CONNECTS = "redis_connects_total"


class ConnectionLost(ConnectionError):
    """The connection ended."""


class Process:
    def __init__(self, *command, log=None):
        self.log = open(log, "wb") if log else subprocess.DEVNULL
        self.process = subprocess.Popen(
            [str(word) for word in command], stdout=self.log, stderr=self.log)

    def signal(self, number):
        self.process.send_signal(number)

    def stop(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
        self.process.wait()
        if self.log != subprocess.DEVNULL:
            self.log.close()


class Redis(Process):
    def __init__(self, *arguments, port=None, directory=None, host="127.0.0.1", executable=REDIS):
        self.host = host
        self.port = port or free_port()
        self.arguments = arguments
        self.directory = directory or tempfile.mkdtemp()
        # Redis checks the timeouts of blocked clients `hz` times a second.
        super().__init__(
            executable, "--port", self.port, "--bind", host, "--save", "", "--dir", self.directory,
            "--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0",
            "--repl-diskless-load", "disabled", "--hz", "50", *arguments)
        eventually(lambda: not self("PING").startswith(b"-LOADING"), "Redis has loaded its data")

    def __call__(self, *words):
        with RawClient(self.port, host=self.host) as client:
            return client(*words)

    def wait_for_blocked_clients(self, count):
        eventually(lambda: b"blocked_clients:%d\r" % count in self("INFO", "clients"),
                   f"{count} clients are blocked")

    def wait_for_replicas(self, count):
        """Returns once `count` replicas have applied all earlier writes."""
        with RawClient(self.port, host=self.host) as client:
            # WAIT covers only what precedes this connection's last replicated command.
            client("PUBLISH", "replication-barrier", "")
            assert client("WAIT", count, 0) == b":%d\r\n" % count

    def pause(self):
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.signal(signal.SIGCONT)


class Sentinel(Redis):
    """A sentinel that monitors `primary` as "main". `settings` are further lines of its file."""

    def __init__(self, primary, *settings, host="127.0.0.1", port=None, executable=REDIS):
        self.host = "127.0.0.1"
        self.port = port or free_port()
        directory = tempfile.mkdtemp()
        path = pathlib.Path(directory, "sentinel.conf")
        path.write_text("\n".join([
            f"port {self.port}", f"dir {directory}", "sentinel resolve-hostnames yes",
            f"sentinel monitor main {host} {primary.port} 1",
            "sentinel down-after-milliseconds main 60000", *settings, ""]))
        Process.__init__(self, executable, path, "--sentinel")
        eventually(lambda: self("PING"), "the sentinel responds")

    def fail_over(self):
        """Starts a failover as soon as the sentinel knows a suitable replica."""
        eventually(lambda: self("SENTINEL", "FAILOVER", "main") == b"+OK\r\n", "a failover starts")


def address_list(*servers):
    return ",".join(f"{server.host}:{server.port}" for server in servers)


def run_once(proxy, *words):
    """Runs one command on a new connection."""
    with RawClient(proxy.port) as raw:
        return raw(*words)


class Proxy(Process):
    """The proxy, with timeouts too long to fire unless `arguments` override them."""

    def __init__(self, primary, *arguments, reader=None, local=None):
        self.port, self.monitor = free_port(), free_port()
        words = [
            PROGRAMS / "redis-proxy", "--address", local or f"127.0.0.1:{self.port}",
            "--monitor-address", f"127.0.0.1:{self.monitor}", "--lameduck", "0s",
            "--connect-timeout", "1h", "--termination-grace-period", "5m"]
        if primary:
            words += ["--remote-address",
                      primary if isinstance(primary, str) else f"127.0.0.1:{primary.port}"]
        if reader:
            words += ["--reader-routing", "--reader-remote-address",
                      reader if isinstance(reader, str) else f"127.0.0.1:{reader.port}"]
        self.path = tempfile.mktemp(suffix=".log")
        super().__init__(*words, *arguments, log=self.path)
        # The client port is bound before the monitor responds. Probing it would count as a client.
        eventually(self.metrics, "the proxy listens")

    def wait_for_metrics(self, condition, description):
        """Polls until `condition` accepts the metrics, slowly because rendering them is expensive."""
        eventually(lambda: condition(self.metrics()) or time.sleep(0.1), description)

    def wait_for_metric(self, name, value):
        self.wait_for_metrics(lambda metrics: metrics[name] == value, f"{name} is {value}")

    def wait_until_idle(self):
        """Returns once the shared connection is open and the one for the command table is closed."""
        self.wait_for_metrics(
            lambda metrics: metrics[CONNECTS] >= 2 and metrics[PRIMARY_CONNECTIONS] == 1,
            "the proxy has read the command table")

    def wait_for_log(self, text):
        eventually(lambda: text in pathlib.Path(self.path).read_text(), f"the log has {text!r}")

    def readiness(self):
        """Returns why the proxy is not ready, or an empty string."""
        try:
            urllib.request.urlopen(f"http://127.0.0.1:{self.monitor}/readyz").close()
        except urllib.error.HTTPError as response:
            with response:
                return response.read().decode()
        return ""

    def is_ready(self):
        return not self.readiness()

    def has_abandoned_a_stalled_server(self):
        """Whether a server was stalled for so long that the proxy rightly stopped using it."""
        return "A replica does not respond" in pathlib.Path(self.path).read_text()

    def memory(self, what="VmRSS"):
        """In KiB."""
        with open(f"/proc/{self.process.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if line.startswith(what))

    def metrics(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.monitor}/metrics") as response:
            lines = response.read().decode().splitlines()
        return {line.rsplit(" ", 1)[0]: float(line.rsplit(" ", 1)[1])
                for line in lines if not line.startswith("#")}


class RawClient:
    """A connection that sends bytes and returns each reply as raw bytes."""

    def __init__(self, port, host="127.0.0.1"):
        self.socket = socket.create_connection((host, port), TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def __call__(self, *words):
        self.send(*words)
        return self.reply()

    @staticmethod
    def encode(*words):
        words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        return b"*%d\r\n" % len(words) + b"".join(
            b"$%d\r\n%s\r\n" % (len(word), word) for word in words)

    def send(self, *words):
        self.socket.sendall(self.encode(*words))

    def receive(self):
        data = self.socket.recv(1 << 20)
        if not data:
            raise ConnectionLost()
        self.buffer += data

    def line(self):
        while (end := self.buffer.find(b"\r\n")) < 0:
            self.receive()
        line, self.buffer = self.buffer[:end + 2], self.buffer[end + 2:]
        return line

    def take(self, count):
        pieces, have = [self.buffer], len(self.buffer)
        while have < count:
            data = self.socket.recv(1 << 20)
            if not data:
                raise ConnectionLost()
            pieces.append(data)
            have += len(data)
        data = b"".join(pieces)
        self.buffer = data[count:]
        return data[:count]

    def reply(self):
        line = self.line()
        kind, count = line[:1], line[1:-2]
        if kind in b"$=!":
            return line + (self.take(int(count) + 2) if int(count) >= 0 else b"")
        if kind in b"*~>":
            return line + b"".join(self.reply() for _ in range(max(0, int(count))))
        if kind in b"%":
            return line + b"".join(self.reply() for _ in range(2 * int(count)))
        if kind in b"|":
            return line + b"".join(self.reply() for _ in range(2 * int(count) + 1))
        return line

    def is_closed(self):
        """Whether the other side has closed, once all that it sent is read."""
        try:
            while True:
                self.receive()
        except ConnectionError:
            return True
        except TimeoutError:
            return False


class Stack(contextlib.ExitStack):
    """Processes that end with the block."""

    def start(self, process):
        self.callback(process.stop)
        return process

    def replicated(self, replicas=2, executable=REDIS):
        primary = self.start(Redis(executable=executable))
        others = [self.start(Redis("--replicaof", "127.0.0.1", primary.port, executable=executable))
                  for _ in range(replicas)]
        for other in others:
            eventually(lambda: b"connected" in other("ROLE"), "the link is up")
        primary.wait_for_replicas(replicas)
        return primary, others
