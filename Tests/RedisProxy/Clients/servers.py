"""The proxy, a sentinel, and a client that shows replies byte for byte."""

import tempfile
import time

import http_client
from local_process import Process
from testbed import PROGRAMS, free_port

# Values for `program` of a server or a sentinel.
REDIS, VALKEY = "redis-8-server", "valkey-server"
# The options of a server that accepts DEBUG, and of one that loses no write when it is killed.
DEBUG = ("--enable-debug-command", "yes")
DURABLE = ("--appendonly", "yes", "--appendfsync", "always")

# Metrics of the proxy.
CLIENTS = 'tcp_connections{peer="client"}'
PRIMARY_CONNECTIONS = 'tcp_connections{peer="primary"}'
REPLICA_CONNECTIONS = 'tcp_connections{peer="replica"}'
CONNECTS = "redis_connects_total"


class Sentinel(Process):
    """A sentinel that monitors `primary` as "main". `settings` are further lines of its file."""

    def __init__(self, primary, *settings, host="127.0.0.1", port=None, program=REDIS):
        self.port = port or free_port()
        self.address = f"127.0.0.1:{self.port}"
        with tempfile.NamedTemporaryFile("w", suffix=".conf", delete=False) as file:
            print(f"port {self.port}", "sentinel resolve-hostnames yes", f"sentinel monitor main {host} {primary.port} 1",
                  "sentinel down-after-milliseconds main 60000", *settings, sep="\n", file=file)
        super().__init__(program, file.name, "--sentinel")
        self.wait_until(lambda: run_once(self, "PING"), "the sentinel responds")

    def fail_over(self):
        """Starts a failover as soon as the sentinel knows a suitable replica."""
        self.wait_until(lambda: run_once(self, "SENTINEL", "FAILOVER", "main") == b"+OK\r\n", "a failover starts")


def address_list(*servers):
    return ",".join(server.address for server in servers)


def run_once(server, *words):
    """Runs one command on a new connection, and returns the reply as bytes."""
    with RawClient(server.port) as raw:
        return raw(*words)


class Proxy(Process):
    """The proxy, with timeouts too long to fire unless `arguments` override them.

    `primary` and `reader` are servers, or addresses as text.
    """

    def __init__(self, primary, *arguments, reader=None, local=None):
        self.port, self.monitor = free_port(), free_port()
        words = [
            PROGRAMS / "redis-proxy", "--address", local or f"127.0.0.1:{self.port}",
            "--monitor-address", f"127.0.0.1:{self.monitor}", "--lameduck", "0s",
            "--connect-timeout", "1h", "--termination-grace-period", "5m"]
        if primary:
            words += ["--remote-address", getattr(primary, "address", primary)]
        if reader:
            words += ["--reader-routing", "--reader-remote-address", getattr(reader, "address", reader)]
        super().__init__(*words, *arguments)
        # The client port is bound before the monitor responds. Probing it would count as a client.
        self.wait_until(self.metrics, "the proxy listens")

    def wait_for_metrics(self, condition, description):
        """Polls until `condition` accepts the metrics, slowly because rendering them is expensive."""
        self.wait_until(lambda: condition(self.metrics()) or time.sleep(0.1), description)

    def wait_for_metric(self, name, value):
        self.wait_for_metrics(lambda metrics: metrics[name] == value, f"{name} is {value}")

    def wait_until_idle(self):
        """Returns once the shared connection is open and the one for the command table is closed."""
        self.wait_for_metrics(
            lambda metrics: metrics[CONNECTS] >= 2 and metrics[PRIMARY_CONNECTIONS] == 1,
            "the proxy has read the command table")

    def readiness(self):
        """Returns why the proxy is not ready, or an empty string."""
        response = http_client.get(f"http://127.0.0.1:{self.monitor}/readyz")
        return "" if response.status == 200 else f"{response.status} {response.text}"

    def is_ready(self):
        return not self.readiness()

    def has_abandoned_a_stalled_server(self):
        """Whether a server was stalled for so long that the proxy rightly stopped using it."""
        return "A replica does not respond" in self.output

    def metrics(self):
        return http_client.metrics(f"http://127.0.0.1:{self.monitor}/metrics")


class RawClient(http_client.RawConnection):
    """A Redis connection that returns each reply as raw bytes. Calling it runs a command."""

    def __call__(self, *words):
        self.send_command(*words)
        return self.reply()

    @staticmethod
    def encode(*words):
        words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        return b"*%d\r\n" % len(words) + b"".join(
            b"$%d\r\n%s\r\n" % (len(word), word) for word in words)

    def send_command(self, *words):
        self.send(self.encode(*words))

    def reply(self):
        line = self.reader.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the connection ended")
        kind, count = line[:1], line[1:-2]
        if kind in b"$=!" and int(count) >= 0:
            if len(value := self.reader.read(int(count) + 2)) < int(count) + 2:
                raise ConnectionError("the connection ended within a reply")
            return line + value
        if kind in b"*~>":
            return line + b"".join(self.reply() for _ in range(max(0, int(count))))
        if kind in b"%":
            return line + b"".join(self.reply() for _ in range(2 * int(count)))
        if kind in b"|":
            return line + b"".join(self.reply() for _ in range(2 * int(count) + 1))
        return line

    def is_closed(self):
        """Whether the other side closes the connection. What it sends until then is discarded."""
        try:
            self.read_to_end()
        except TimeoutError:
            return False
        return True
