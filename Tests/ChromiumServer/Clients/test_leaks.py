"""Sessions, browsers and servers must leave nothing behind, however they end."""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from websockets.exceptions import InvalidStatus

from http_client import RawConnection
from servers import HANDSHAKE, Client, Server, until
from testbed import SOAK, TIMEOUT, size


def state(process):
    return pathlib.Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split()


def zombies(parent):
    count = 0
    for entry in pathlib.Path("/proc").iterdir():
        if entry.name.isdigit():
            with contextlib.suppress(OSError, IndexError):
                fields = state(entry.name)
                count += fields[0] == "Z" and int(fields[1]) == parent
    return count


def kill_children(server, name):
    """Kills those that run the program; returns how many there were."""
    count = 0
    for children in pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/children"):
        for child in children.read_text().split():
            with contextlib.suppress(OSError):
                if pathlib.Path(f"/proc/{child}/cmdline").read_bytes().startswith(name):
                    os.kill(int(child), signal.SIGKILL)
                    count += 1
    return count


class ServerCase(unittest.TestCase):
    def start(self, *options, **more):
        return self.enterContext(Server(*options, **more))

    def client(self, server):
        return self.enterContext(Client(f"ws://{server.address}/"))

    def check_nothing_is_left(self, server):
        until(lambda: server.sessions == 0, "all sessions have ended")
        until(lambda: not server.processes(), "no process is left")
        until(lambda: not server.files(), "no file is left")
        until(lambda: zombies(server.process.pid) == 0, "all zombies are reaped")
        self.assertEqual(server.metrics()["chromium_leaked_processes"], 0)


class Leaks(ServerCase):
    """The tests share one server, which each of them must leave clean."""

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server())

    def setUp(self):
        self.check_nothing_is_left(self.server)
        self.addCleanup(self.check_nothing_is_left, self.server)

    def total(self, prefix):
        return sum(value for name, value in self.server.metrics().items() if name.startswith(prefix))

    def test_many_sessions_with_every_tenth_client_killed(self):
        server, sessions = self.server, size(2, 200)
        folder = f"/proc/{server.process.pid}/fd"
        descriptors, ended = len(os.listdir(folder)), self.total("chromium_sessions_total")
        for number in range(sessions):
            with Client(f"ws://{server.address}/") as client:
                self.assertEqual(client.evaluate(client.page("data:text/html,<h1>x</h1>"), "6*7"), 42)
                if number % 10 == 1:
                    client.reset()
        self.check_nothing_is_left(server)
        until(lambda: len(os.listdir(folder)) <= descriptors + size(1, 5), "no descriptor is left")
        self.assertEqual(self.total("chromium_sessions_total") - ended, sessions)

    def test_a_crash_of_a_browser_or_a_page_ends_nothing_else(self):
        crashed = 'chromium_sessions_total{end="crashed"}'
        victim, neighbour = self.client(self.server), self.client(self.server)
        page, other = neighbour.page(), neighbour.page()
        os.kill(victim.browser_process(), signal.SIGKILL)
        code, reason = victim.closed()
        self.assertEqual(code, 1011)
        self.assertTrue(reason)
        until(lambda: self.total(crashed) == 1, "the session counts as crashed")
        if SOAK:
            # The server counts this only if the process exits within 1 s of closing its socket.
            until(lambda: self.total("chromium_crashes_total") == 1, "the crash is counted")
        neighbour("Inspector.enable", page)
        neighbour.send("Page.crash", page)
        neighbour.event("Inspector.targetCrashed")
        self.assertEqual(neighbour.evaluate(other, "6*7"), 42)

    def test_a_client_that_goes_away_while_its_browser_starts(self):
        for _ in range(size(1, 10)):
            with RawConnection(self.server.port) as connection:
                connection.send(HANDSHAKE)
                until(self.server.processes, "a browser starts")
            self.check_nothing_is_left(self.server)

    def test_browsers_end_with_a_killed_server_and_its_successor_removes_their_files(self):
        beside = self.client(self.server)
        server = self.start("--prewarm", size(0, 1), "--termination-grace-period", "1h")
        # A launch script that stays the browser's parent.
        server.chromium.write_text(server.chromium.read_text().replace(" exec ", " ") + "exit\n")
        for _ in range(size(1, 3)):
            self.client(server).page("data:text/html,<script>setInterval(() => 1, 10)</script>")
        # A stopped browser cannot notice that the server is gone.
        for browser in server.browsers():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(browser, signal.SIGSTOP)
        server.kill()
        until(lambda: not server.processes(), "the browsers have ended with the server")
        self.assertTrue(server.files())
        # It is ready only when a new browser has responded.
        server.start()
        self.assertEqual(server.terminate(), 0)
        until(lambda: not server.processes(), "no process is left")
        self.assertEqual(server.files(), [])
        self.assertIn("Chrome/", beside("Browser.getVersion")["product"])


class Pools(ServerCase):
    def test_prewarmed_browsers_are_replaced_and_used_once(self):
        server = self.start("--prewarm", "2")

        def wait_for_browsers(count, without=None):
            def found():
                browsers = server.browsers()
                return len(browsers) == count and without not in browsers and browsers

            return until(found, f"there are {count} browsers")

        killed = wait_for_browsers(2)[0]
        os.kill(killed, signal.SIGKILL)
        wait_for_browsers(2, without=killed)
        until(lambda: server.metrics()["chromium_crashes_total"] == 1, "the crash is counted")
        with self.client(server) as client:
            used = client.browser_process()
            wait_for_browsers(3)
        wait_for_browsers(2, without=used)

    def test_browsers_that_do_not_start(self):
        program = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "browser")

        def install(script):
            new = program.with_suffix(".new")
            new.write_text(f"#!/bin/sh\n{script}\n")
            new.chmod(0o755)
            new.replace(program)

        def check_refused():
            with self.assertRaises(InvalidStatus) as raised:
                self.client(server)
            self.assertEqual(raised.exception.response.status_code, 503)
            self.assertEqual(server.sessions, 0)
            self.assertEqual(server.probe("/healthz").status, 200)

        install("echo 'no matter' >&2; echo 'no display' >&2; exit 3")
        server = self.start("--chromium", program, ready=False)
        until(lambda: "exited with status 3: no display" in server.probe("/readyz").text, "readiness names the cause")
        check_refused()
        # This waits for the start timeout of 30 s, which no flag changes.
        install("exec sleep 1000")
        check_refused()
        install(f'exec {server.chromium} "$@"')
        with self.client(server) as client:
            self.assertIn("Chrome/", client("Browser.getVersion")["product"])
        # The readiness check may have started a hanging browser too.
        until(lambda: not kill_children(server, b"sleep") and server.is_ready(), "it is ready")
        self.check_nothing_is_left(server)


class Containers(ServerCase):
    """Container conditions: PID 1, a read-only root file system, and an unprivileged user."""

    def test_process_1_reaps_orphans(self):
        user = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
        server = self.start("--termination-grace-period", "1h", "--no-sandbox",
                            prefix=["unshare", *user, "--pid", "--fork", "--mount-proc", "--kill-child"])
        parent = server.process.pid
        first = int(pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text().split()[0])
        self.assertIn("NSpid:\t%d\t1" % first, pathlib.Path(f"/proc/{first}/status").read_text())
        for _ in range(size(1, 3)):
            with Client(f"ws://{server.address}/") as client:
                client.page()
        # Orphans are reparented to the server.
        subprocess.run(
            ["nsenter", "--target", str(first), "--pid", "--mount",
             *(["--user", "--preserve-credentials"] if user else []), "sh", "-c",
             "for i in 1 2 3; do (sleep 0.$i &) ; done"], check=True)
        until(lambda: not server.processes(), "no browser is left")
        tasks = pathlib.Path(f"/proc/{first}/task")
        until(lambda: not any(path.read_text() for path in tasks.glob("*/children")),
              "all children are reaped")
        # PID 1 has no default signal actions, so the server must handle SIGTERM.
        os.kill(first, signal.SIGTERM)
        self.assertEqual(server.process.wait(TIMEOUT), 0)

    def test_a_failed_start_mentions_the_sandbox_only_if_it_is_on(self):
        for option, has_hint in (("--sandbox", True), ("--no-sandbox", False)):
            with self.subTest(option), Server(option, "--chromium", "false", ready=False) as server:
                failures = until(lambda: [line for line in server.lines() if line["level"] == "error"],
                                 "the failure is logged")
                self.assertEqual("sandbox" in failures[0].get("hint", ""), has_hint)

    def test_a_sandbox_that_never_starts_is_logged_once(self):
        with Server("--sandbox", "--chromium", "false", ready=False) as server:
            until(lambda: server.metrics().get("chromium_crashes_total", 0) >= 4, "several starts have failed")
            self.assertEqual([line["level"] for line in server.lines()].count("error"), 1)

    def test_runs_unprivileged_and_writes_only_to_its_directory(self):
        script = (
            'mount --make-rprivate / && mount --bind "$DATA" "$DATA"'
            ' && mount -t tmpfs -o size=64m tmpfs /dev/shm && mount -o remount,ro,bind /'
            ' && { ! touch /probe 2>/dev/null; } && exec "$@"')
        become = ["setpriv", "--reuid", "65532", "--regid", "65532", "--clear-groups"]
        directory = pathlib.Path(tempfile.mkdtemp(prefix="browsers-"))
        directory.chmod(0o755)
        (directory / "data").mkdir()
        root = os.geteuid() == 0
        if root:
            os.chown(directory / "data", 65532, 65532)
        # The sandbox works where unprivileged user namespaces are allowed.
        sandboxed = subprocess.run(
            [*(become if root else []), "unshare", "--user", "true"], check=False).returncode == 0
        namespaces = ["--mount"] if root else ["--user", "--map-root-user", "--mount"]
        option = "--sandbox" if sandboxed and root else "--no-sandbox"
        server = self.start(option, folder=directory, prefix=[
            "env", f"DATA={directory}/data", "HOME=/nonexistent", "unshare", *namespaces, "sh", "-c", script, "sh",
            *(become if root else [])])
        with Client(f"ws://{server.address}/") as client:
            page = client.page("data:text/html,<h1>x</h1>")
            self.assertTrue(client("Page.captureScreenshot", page)["data"])
            flags = [command for _, command in server.commands() if b"--type=" not in command]
            self.assertEqual(any(b"--no-sandbox" in command for command in flags), option == "--no-sandbox")
        until(lambda: not server.processes(), "no browser is left")
        until(lambda: not [path for path in server.files() if path.count("/") > 1],
              "no profile is left")


class Directories(ServerCase):
    """Chromium puts a socket beside its profile, whose path must not be long."""

    def parent(self, name, length):
        """Returns a new directory in which `name` has a path of this length."""
        # Not in TMPDIR, whose length varies. Eight random characters follow the prefix.
        prefix = "x" * (length - len(f"/tmp/12345678/{name}"))
        return self.enterContext(tempfile.TemporaryDirectory(prefix=prefix, dir="/tmp"))

    def test_the_default_directory_works_with_the_longest_path(self):
        temporary = self.parent("chrome-devtools-protocol-server", 48)
        # It is ready once a browser responds.
        self.enterContext(WithoutDataDirectory(prefix=["env", f"TMPDIR={temporary}"]))
        self.assertEqual([len(str(path)) for path in pathlib.Path(temporary).iterdir()], [48])

    def test_a_longer_path_is_refused(self):
        with self.assertRaisesRegex(AssertionError, "(?s)exit status.*--data-dir.* is too long"):
            self.start(folder=self.parent("data", 49))


class WithoutDataDirectory(Server):
    """A server without --data-dir."""

    def data_options(self, _folder):
        return []


if __name__ == "__main__":
    unittest.main()
