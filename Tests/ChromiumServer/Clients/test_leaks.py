"""What is left of sessions, browsers and servers that have ended, however they ended: nothing."""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import time
import unittest

from servers import Client, Server, Stack, request, sandbox, until

SESSIONS = 200 if "SOAK" in os.environ else 20
# The spec says 2 s, which the benchmark measures; other work on this machine may make it longer.
SOON = 10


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


class Leaks(unittest.TestCase):
    def start(self, *options, **more):
        stack = Stack()
        self.addCleanup(stack.close)
        return stack.start(Server(*options, **more))

    def client(self, server):
        client = Client(f"ws://{server.address}/")
        self.addCleanup(client.close)
        return client

    def check_nothing_is_left(self, server):
        until(lambda: server.sessions == 0, "all sessions have ended", SOON)
        until(lambda: not server.processes(), "no process is left", SOON)
        until(lambda: not server.files(), "no file is left", SOON)
        until(lambda: zombies(server.process.pid) == 0, "all that have ended are let go", SOON)
        self.assertEqual(server.metrics()["chromium_leaked_processes"], 0)

    def test_many_sessions_with_every_tenth_client_killed(self):
        server = self.start("--prewarm", "0")
        descriptors = len(os.listdir(f"/proc/{server.process.pid}/fd"))
        for number in range(SESSIONS):
            client = Client(f"ws://{server.address}/")
            page = client.page("data:text/html,<h1>x</h1>")
            self.assertEqual(client.evaluate(page, "6*7"), 42)
            if number % 10 == 9:
                client.reset()
            client.close()
        self.check_nothing_is_left(server)
        self.assertLessEqual(
            len(os.listdir(f"/proc/{server.process.pid}/fd")), descriptors + 5)
        ended = {name: value for name, value in server.metrics().items()
                 if name.startswith("chromium_sessions_total")}
        self.assertEqual(sum(ended.values()), SESSIONS, ended)

    def test_many_sessions_of_one_browser(self):
        server = self.start("--isolation", "context")
        with self.client(server) as client:
            client.page()
        until(lambda: server.sessions == 0, "the session has ended")
        browser = server.browsers()
        files = len(server.files())
        for number in range(SESSIONS // 2):
            client = Client(f"ws://{server.address}/")
            for _ in range(2):
                self.assertEqual(client.evaluate(client.page(), "6*7"), 42)
            if number % 10 == 9:
                client.reset()
            client.close()
        until(lambda: server.sessions == 0, "all sessions have ended", SOON)
        self.assertEqual(server.browsers(), browser)
        # A renderer may be kept ready for the next page.
        until(lambda: sum(b"--type=renderer" in command for _, command in server.commands()) <= 6,
              "no page is left", SOON)
        self.assertLess(len(server.files()), files + 50)

    def test_prewarmed_browsers_are_as_many_as_were_asked_for(self):
        server = self.start("--prewarm", "2")
        until(lambda: len(server.browsers()) == 2, "two are ready")
        client = self.client(server)
        client("Browser.getVersion")
        until(lambda: len(server.browsers()) == 3, "one more in the place of that in use")
        client.close()
        until(lambda: len(server.browsers()) == 2, "that is gone", SOON)

    def test_a_browser_is_never_used_twice(self):
        server = self.start("--prewarm", "1")
        seen = set()
        for _ in range(3):
            with Client(f"ws://{server.address}/") as client:
                used = {info["id"] for info in client("SystemInfo.getProcessInfo")["processInfo"]
                        if info["type"] == "browser"}
            self.assertFalse(used & seen)
            seen |= used

    def test_a_browser_that_is_killed(self):
        for isolation in ("browser", "context"):
            with self.subTest(isolation=isolation):
                server = self.start("--prewarm", "0", "--isolation", isolation)
                client = self.client(server)
                client.page()
                for process in server.browsers():
                    os.kill(process, signal.SIGKILL)
                code, reason = client.closed()
                self.assertEqual(code, 1011)
                self.assertTrue(reason)
                with self.client(server) as another:
                    self.assertEqual(another.evaluate(another.page(), "6*7"), 42)
                until(lambda: server.sessions == 0, "all sessions have ended")
                until(lambda: server.metrics()["chromium_crashes_total"] == 1, "it is counted")
                if isolation == "browser":
                    self.check_nothing_is_left(server)

    def test_one_that_is_killed_is_nothing_to_its_neighbour(self):
        server = self.start("--prewarm", "0")
        first = self.client(server)
        first.page()
        browser = server.browsers()
        second = self.client(server)
        page = second.page()
        os.kill(browser[0], signal.SIGKILL)
        self.assertEqual(first.closed()[0], 1011)
        self.assertEqual(second.evaluate(page, "6*7"), 42)

    def test_a_prewarmed_browser_that_is_killed_is_replaced(self):
        server = self.start("--prewarm", "1")
        browser = until(server.browsers, "one is ready")
        os.kill(browser[0], signal.SIGKILL)
        until(lambda: server.browsers() and server.browsers() != browser, "it is replaced")
        with self.client(server) as client:
            self.assertIn("Chrome/", client("Browser.getVersion")["product"])

    def test_a_page_that_crashes_ends_nothing_else(self):
        server = self.start()
        client = self.client(server)
        page, other = client.page(), client.page()
        client("Inspector.enable", page)
        client.send("Page.crash", page)
        client.event("Inspector.targetCrashed")
        self.assertEqual(client.evaluate(other, "6*7"), 42)

    def test_a_browser_that_hangs(self):
        server = self.start("--prewarm", "0", "--session-timeout", "5s")
        client = self.client(server)
        client("Browser.getVersion")
        for process in server.browsers():
            os.kill(process, signal.SIGSTOP)
        client.closed()
        self.check_nothing_is_left(server)

    def test_browsers_that_do_not_start(self):
        server = self.start("--prewarm", "0")
        whole = server.chromium.read_text()
        for broken in ("#!/bin/sh\nexit 1\n", "#!/bin/sh\nexec sleep 1000\n"):
            server.chromium.write_text(broken)
            with self.assertRaises(Exception) as raised:
                Client(f"ws://{server.address}/", timeout=60)
            self.assertIn(getattr(raised.exception, "response", None)
                          and raised.exception.response.status_code, (500, 502, 503, 504, None))
            until(lambda: server.sessions == 0, "nobody is left")
        self.assertEqual(request(f"http://{server.monitor}/healthz")[0], 200)
        server.chromium.write_text(whole)
        with self.client(server) as client:
            self.assertIn("Chrome/", client("Browser.getVersion")["product"])
        # When one fails, the server looks whether others start: that one may hang for as long.
        until(lambda: not kill_children(server, b"sleep"), "nothing hangs", SOON)
        self.check_nothing_is_left(server)

    def test_a_server_that_is_killed(self):
        other = self.start("--prewarm", "1")
        beside = until(other.browsers, "one beside is ready")
        for isolation in ("browser", "context"):
            with self.subTest(isolation=isolation):
                server = self.start("--prewarm", "1", "--isolation", isolation)
                clients = [self.client(server) for _ in range(3)]
                for client in clients:
                    client.page("data:text/html,<script>setInterval(() => 1, 10)</script>")
                server.kill()
                left = set(server.processes())
                self.assertTrue(left)
                server.start()
                until(lambda: not left & set(server.processes()), "none is left", SOON)
                with self.client(server) as client:
                    self.assertEqual(client.evaluate(client.page(), "6*7"), 42)
                server.process.terminate()
                server.process.wait(15)
                until(lambda: not server.processes(), "no process is left", SOON)
                self.assertEqual(server.files(), [])
        self.assertEqual(other.browsers(), beside)

    def test_a_client_that_goes_away_while_its_browser_starts(self):
        server = self.start("--prewarm", "0")
        for _ in range(10):
            with server.socket() as connection:
                connection.sendall(
                    b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                    b"Sec-WebSocket-Version: 13\r\n"
                    b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
                time.sleep(0.05)
        self.check_nothing_is_left(server)


class Containers(unittest.TestCase):
    """What a container does: process 1, a root file system that is only read, a user of its own."""

    def test_process_1_reaps_orphans(self):
        user = [] if os.geteuid() == 0 else ["--user", "--map-root-user"]
        with Stack() as stack:
            server = stack.start(Server(
                "--prewarm", "0", *([] if sandbox() else ["--no-sandbox"]),
                prefix=["unshare", *user, "--pid", "--fork", "--mount-proc", "--kill-child"]))
            parent = server.process.pid
            first = int(pathlib.Path(f"/proc/{parent}/task/{parent}/children").read_text().split()[0])
            self.assertIn("NSpid:\t%d\t1" % first, pathlib.Path(f"/proc/{first}/status").read_text())
            for _ in range(3):
                with Client(f"ws://{server.address}/") as client:
                    client.page()
            # Processes whose parents do not wait for them become its own.
            subprocess.run(
                ["nsenter", "--target", str(first), "--pid", "--mount",
                 *(["--user", "--preserve-credentials"] if user else []), "sh", "-c",
                 "for i in 1 2 3; do (sleep 0.$i &) ; done"], check=True)
            time.sleep(0.5)
            until(lambda: not server.processes(), "no browser is left", SOON)
            until(lambda: not zombies(first), "none is left unreaped", SOON)
            self.assertEqual(
                pathlib.Path(f"/proc/{first}/task/{first}/children").read_text().split(), [])
            # Process 1 has no default for signals: it has to listen.
            os.kill(first, signal.SIGTERM)
            self.assertEqual(server.process.wait(15), 0)

    def test_only_its_folder_is_written_to_and_by_nobody_special(self):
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
        # Where users may make namespaces of their own, its pages are in a sandbox.
        sandboxed = subprocess.run(
            [*(become if root else []), "unshare", "--user", "true"], check=False).returncode == 0
        namespaces = ["--mount"] if root else ["--user", "--map-root-user", "--mount"]
        options = [] if sandboxed and root else ["--no-sandbox"]
        with Stack() as stack:
            server = stack.start(Unprivileged(
                "--prewarm", "0", *options, directory=directory,
                prefix=["env", f"DATA={directory}/data", "HOME=/nonexistent", "unshare",
                        *namespaces, "sh", "-c", script, "sh", *(become if root else [])]))
            with Client(f"ws://{server.address}/") as client:
                page = client.page("data:text/html,<h1>x</h1>")
                self.assertTrue(client("Page.captureScreenshot", page)["data"])
                flags = [command for _, command in server.commands() if b"--type=" not in command]
                self.assertEqual(any(b"--no-sandbox" in command for command in flags),
                                 bool(options))
            until(lambda: not server.processes(), "no browser is left", SOON)
            until(lambda: not [path for path in server.files() if path.count("/") > 1],
                  "no profile is left", SOON)


class Folders(unittest.TestCase):
    """Chromium puts a socket beside its profile, whose path must not be long."""

    def check(self, length):
        with tempfile.TemporaryDirectory(prefix="d") as directory, Stack() as stack:
            directory = os.path.join(directory, "x" * (length - len(f"{directory}//data")))
            os.mkdir(directory)
            server = stack.start(Server("--prewarm", "0", directory=directory))
            with Client(f"ws://{server.address}/") as client:
                self.assertIn("Chrome/", client("Browser.getVersion")["product"])

    def test_names_as_long_as_they_are_in_use(self):
        self.check(len("/var/lib/chrome-devtools-protocol-server"))

    def test_names_that_are_too_long_are_refused_if_they_cannot_be_used(self):
        try:
            self.check(160)
        except AssertionError as error:
            self.assertIn("ended with", str(error))
            self.assertIn("data-dir", str(error))

    def test_the_folder_that_it_takes_by_itself(self):
        with tempfile.TemporaryDirectory(prefix="d") as directory, Stack() as stack:
            server = stack.start(Undirected("--prewarm", "0", directory=directory))
            with Client(f"ws://{server.address}/") as client:
                self.assertIn("Chrome/", client("Browser.getVersion")["product"])


class Undirected(Server):
    """One that is not told where to write."""

    def launch(self, *prefix):
        if "--data-dir" in self.command:
            place = self.command.index("--data-dir")
            del self.command[place:place + 2]
        self.temporary = self.data = self.directory
        super().launch(*prefix)


class Unprivileged(Server):
    """One that root starts for somebody else: no flags of root's."""

    def launch(self, *prefix):
        for option in sandbox():
            self.command.remove(option)
        super().launch(*prefix)


if __name__ == "__main__":
    unittest.main()
