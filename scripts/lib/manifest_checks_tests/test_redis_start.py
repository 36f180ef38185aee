"""Tests the role that utilities/redis/start.sh assigns, using stubs for the Redis commands."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from .renderings import MANIFESTS, ROOT

DOMAIN = "redis.namespace.svc.cluster.local"
SERVERS = [f"redis-{number}.{DOMAIN}" for number in range(3)]
COMMANDS = {
    "hostname": 'echo "$SELF"',
    "sleep": "",
    "redis-server": 'echo "$@"',
    "redis-sentinel": 'cat "$1"',
    # `redis-cli -h HOST -p PORT COMMAND...` prints the file HOST:PORT, or fails if it is missing.
    "redis-cli": 'echo "$2 $5 $6 $7" >>"$ANSWERS/asked"; cat "$ANSWERS/$2:$4" 2>/dev/null',
}


class RedisStartTests(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        for name, text in COMMANDS.items():
            path = self.folder / name
            path.write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
            path.chmod(0o755)
        source = ROOT / MANIFESTS / "utilities/redis"
        script = (source / "start.sh").read_text(encoding="utf-8")
        (self.folder / "start.sh").write_text(
            script.replace("/tmp/", f"{self.folder}/").replace("/etc/redis/", f"{source}/"), encoding="utf-8")

    def start(self, mode: str, own: int, leading: int | None = None, elected: int | None = None) -> str:
        """`leading` is the server that reports itself as primary; `elected` is the sentinels'
        choice.
        """
        for number, server in enumerate(SERVERS):
            if leading is not None:
                self.answer(f"{server}:6379", "master" if number == leading else "slave")
            if elected is not None:
                self.answer(f"{server}:26379", SERVERS[elected])
        environment = {**os.environ, "PATH": f"{self.folder}:{os.environ['PATH']}", "SELF": SERVERS[own],
                       "ANSWERS": str(self.folder)}
        return subprocess.run(["sh", str(self.folder / "start.sh"), mode], env=environment, check=True,
                              capture_output=True, text=True, timeout=60).stdout

    def answer(self, name: str, text: str):
        (self.folder / name).write_text(f"{text}\n6379\n", encoding="utf-8")

    def test_the_first_server_is_the_initial_primary(self):
        self.assertIn("--replicaof no one", self.start("redis", own=0))
        self.assertIn(f"--replicaof {SERVERS[0]} 6379", self.start("redis", own=2))

    def test_a_restarted_server_replicates_the_current_primary(self):
        self.assertIn(f"--replicaof {SERVERS[2]} 6379", self.start("redis", own=0, leading=2, elected=0))

    def test_a_restarted_primary_stays_primary_without_a_failover(self):
        self.assertIn("--replicaof no one", self.start("redis", own=1, elected=1))

    def test_a_sentinel_watches_the_elected_primary(self):
        configuration = self.start("sentinel", own=0, elected=1)
        self.assertIn(f"sentinel monitor main {SERVERS[1]} 6379 2", configuration)
        self.assertIn(f"sentinel announce-ip {SERVERS[0]}", configuration)
        self.assertRegex(configuration, r"sentinel myid [0-9a-f]{40}\n")

    def test_only_the_primary_triggers_a_failover(self):
        self.start("hand-over", own=0, elected=1)
        self.assertNotIn("failover", (self.folder / "asked").read_text(encoding="utf-8"))
        self.start("hand-over", own=1, elected=1)
        self.assertIn(f"{SERVERS[0]} sentinel failover", (self.folder / "asked").read_text(encoding="utf-8"))


if __name__ == "__main__":
    unittest.main()
