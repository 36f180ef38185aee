"""Starts Redis, redis-proxy and nutcracker for the benchmarks."""

import contextlib
import pathlib
import subprocess
import tempfile

from measured import MeasuredProcess, free_port, wait_for_port


class Server(MeasuredProcess):
    def __init__(self, port: int, *command: object) -> None:
        self.port = port
        super().__init__(*command)
        wait_for_port(port, self.process)


class Servers:
    """Starts a primary, and further servers on request. `stack` stops them."""

    def __init__(self, binaries: pathlib.Path, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.directory = directory
        self.stack = stack
        self.binary = binaries / "redis-proxy"
        self.primary = self.redis()

    def start(self, port: int, *command: object) -> Server:
        return self.stack.enter_context(Server(port, *command))

    def redis(self, *arguments: object) -> Server:
        port = free_port()
        return self.start(
            port, "redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir",
            tempfile.mkdtemp(dir=self.directory), "--maxclients", "20000", *arguments)

    def ours(self, *arguments: object, server: Server | None = None) -> Server:
        port = free_port()
        return self.start(
            port, self.binary, "--address", f"127.0.0.1:{port}", "--remote-address",
            f"127.0.0.1:{(server or self.primary).port}", "--monitor-address", f"127.0.0.1:{free_port()}",
            "--lameduck", "0s", "--max-connections", "20000", *arguments)

    def nutcracker(self, *servers: Server) -> Server:
        port = free_port()
        path = self.directory / "nutcracker.yml"
        path.write_text(
            f"pool:\n  listen: 127.0.0.1:{port}\n  redis: true\n  auto_eject_hosts: false\n"
            "  hash: murmur\n  servers:\n"
            + "".join(f"   - 127.0.0.1:{server.port}:1\n" for server in servers or [self.primary]))
        return self.start(port, "nutcracker", "-c", path, "-a", "127.0.0.1", "-s", free_port())

    def shards(self) -> list[Server]:
        """Returns the three nodes of a new cluster."""
        nodes = [self.redis("--cluster-enabled", "yes", "--cluster-port", free_port()) for _ in range(3)]
        subprocess.run(["redis-cli", "--cluster", "create", *(f"127.0.0.1:{node.port}" for node in nodes),
                        "--cluster-yes"], capture_output=True, check=True)
        return nodes
