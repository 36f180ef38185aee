"""Limits on concurrency, queueing and session duration."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import tempfile
import time
import unittest

from websockets.exceptions import ConnectionClosed, InvalidMessage, InvalidStatus

from servers import HANDSHAKE, Client, Server, Stack, request, until
from testbed import SOAK, TIMEOUT, size


def write(path, **limits):
    """Replaces the file atomically, so that the server never reads half of it."""
    path.with_suffix(".new").write_text(json.dumps(limits))
    path.with_suffix(".new").replace(path)


class ServerCase(unittest.TestCase):
    def client(self, path="/"):
        return self.enterContext(Client(f"ws://{self.server.address}{path}"))

    def refusal(self, path="/"):
        with self.assertRaises(InvalidStatus) as raised:
            self.client(path)
        return raised.exception.response


class Limits(ServerCase):
    """The flags set short timeouts. The limits file overrides them, except where a test lets one fire."""

    LONG = dict.fromkeys(("queueTimeout", "sessionTimeout", "idleTimeout", "connectTimeout"), "1h")
    QUEUE = size(1, 20)

    @classmethod
    def setUpClass(cls):
        cls.file = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "limits.json")
        write(cls.file, **cls.LONG)
        cls.server = cls.enterClassContext(Stack()).start(Server(
            "--limits-file", cls.file, "--prewarm", "0", "--concurrency", "2", "--queue", cls.QUEUE,
            "--queue-timeout", "500ms", "--session-timeout", "3s", "--idle-timeout", "1s",
            "--connect-timeout", "200ms"))

    def setUp(self):
        self.wait_for_sessions(0)
        self.before = self.server.metrics()

    def wait_for_sessions(self, count):
        until(lambda: self.server.sessions == count, f"there are {count} sessions")

    def wait_for_queue(self, length):
        until(lambda: self.server.metrics()["chromium_queue_length"] == length, f"{length} are queued")

    def increase(self, metric):
        return self.server.metrics()[metric] - self.before.get(metric, 0)

    def check_ended(self, reason, count=1):
        self.wait_for_sessions(0)
        self.assertEqual(self.increase(f'chromium_sessions_total{{end="{reason}"}}'), count)

    def load(self, limits):
        reloads = self.server.logged("File reloaded")
        write(self.file, **limits)
        until(lambda: self.server.logged("File reloaded") > reloads, "the file is reloaded")

    @contextlib.contextmanager
    def short(self, timeout):
        """Lets the flag's value of this timeout apply within the block."""
        self.load({name: value for name, value in self.LONG.items() if name != timeout})
        try:
            yield
        finally:
            self.load(self.LONG)

    def test_clients_beyond_the_concurrency_are_queued_or_refused(self):
        holders = [self.client(), self.client()]

        # A client that disconnects leaves the queue.
        with self.server.socket() as waiting:
            waiting.sendall(HANDSHAKE)
            self.wait_for_queue(1)
        self.wait_for_queue(0)

        # So does one whose queue timeout expires.
        with self.short("queueTimeout"):
            started = time.monotonic()
            response = self.refusal()
            self.assertGreaterEqual(time.monotonic() - started, 0.5)
        self.assertEqual(response.status_code, 429)
        self.assertIn("Retry-After", response.headers)
        self.assertEqual(self.server.metrics()["chromium_queue_length"], 0)
        self.assertEqual(self.increase('chromium_refused_clients_total{reason="queue_timeout"}'), 1)

        # Many clients fill the queue, and the rest are refused.
        refusals, excess = [], size(30, 280)

        def connect():
            try:
                with Client(f"ws://{self.server.address}/") as client:
                    self.assertLessEqual(self.server.sessions, 2)
                    return "Chrome/" in client("Browser.getVersion")["product"]
            except InvalidStatus as error:
                refusals.append(error.response)
                return False

        with concurrent.futures.ThreadPoolExecutor(self.QUEUE + excess) as pool:
            results = [pool.submit(connect) for _ in range(self.QUEUE + excess)]
            until(lambda: len(refusals) == excess, "the excess is refused")
            self.wait_for_queue(self.QUEUE)
            self.assertEqual(self.server.sessions, 2)
            until(lambda: len(self.server.browsers()) == 2, "queued clients have no browser")
            self.assertEqual(request(f"http://{self.server.monitor}/healthz")[0], 200)
            for holder in holders:
                holder.close()
        self.assertEqual(sum(result.result() for result in results), self.QUEUE)
        for response in refusals:
            self.assertEqual(response.status_code, 429)
            self.assertGreaterEqual(int(response.headers["Retry-After"]), 1)
            self.assertTrue(response.body)
        self.assertEqual(self.increase('chromium_refused_clients_total{reason="queue_full"}'), excess)
        self.assertEqual(self.increase("chromium_queue_wait_seconds_count"), 2 + self.QUEUE)
        # The clients that left the queue never got a session.
        self.check_ended("left", 2 + self.QUEUE)
        until(lambda: not self.server.processes(), "no browser is left")

    def test_commands_postpone_the_idle_timeout_and_pings_do_not(self):
        client, sent = self.client(), []

        def command():
            now = time.monotonic()
            client("Browser.getVersion")
            sent.append(now)

        command()
        command()
        with self.short("idleTimeout"):
            # If this process stalls, the session rightly ends during the commands.
            with self.assertRaises(ConnectionClosed) as raised:
                for _ in range(15):
                    command()
                    time.sleep(0.1)
                until(lambda: not client.socket.ping(ack_on_close=True).wait(TIMEOUT), "it is closed")
            # The last command may have crossed the timer.
            self.assertGreaterEqual(time.monotonic() - sent[-2], 1)
        self.assertEqual((raised.exception.rcvd.code, raised.exception.rcvd.reason),
                         (1001, "no message for 1s"))
        self.check_ended("idle")

    def test_the_session_timeout_ends_busy_sessions_and_hung_browsers(self):
        hung = self.client()
        os.kill(hung.browser_process(), signal.SIGSTOP)
        started = time.monotonic()
        busy = self.client()
        with self.short("sessionTimeout"):
            with self.assertRaises(ConnectionClosed) as raised:
                until(lambda: not busy("Browser.getVersion"), "it is closed")
            self.assertGreaterEqual(time.monotonic() - started, 3)
            self.assertEqual(hung.closed(), (1001, "the session timeout of 3s expired"))
        self.assertEqual(raised.exception.rcvd.code, 1001)
        self.check_ended("session_timeout", 2)
        until(lambda: not self.server.processes() and not self.server.files(), "nothing is left")
        self.assertEqual(self.server.metrics()["chromium_leaked_processes"], 0)

    def test_pages_that_no_client_attaches_to_end(self):
        used, unused = (json.loads(self.server.get("/json/new?about:blank", "PUT")[2])["id"]
                        for _ in range(2))
        client = self.client(f"/devtools/page/{used}")
        self.assertEqual(self.server.sessions, 2)
        with self.short("connectTimeout"):
            self.wait_for_sessions(1)
        until(lambda: len(self.server.browsers()) == 1, "its browser is gone")
        self.assertEqual(self.server.get(f"/json/activate/{unused}")[0], 404)
        self.assertEqual(self.refusal(f"/devtools/page/{unused}").status_code, 404)
        # The older session stays, because it has a client.
        self.assertEqual(client.evaluate(None, "1+1"), 2)
        client.close()
        self.check_ended("connect_timeout")


class Reloading(ServerCase):
    def test_limits_change_without_a_restart(self):
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "limits.json")
        write(file, concurrency=1, queue=0)
        server = self.server = self.enterContext(Stack()).start(
            Server("--limits-file", file, "--isolation", "context"))
        first = self.client()
        self.assertEqual(self.refusal().status_code, 429)
        write(file, concurrency=2, queue=0)
        server.process.send_signal(signal.SIGHUP)
        second = until(self.client, "there is room for a second", InvalidStatus)
        self.assertEqual(self.refusal().status_code, 429)
        # An invalid file is logged and changes nothing.
        write(file, concurrency=-3)
        server.process.send_signal(signal.SIGHUP)
        until(lambda: server.logged("File is invalid"), "the file is rejected")
        self.assertEqual(self.refusal().status_code, 429)
        # No signal is needed. A lower concurrency ends no session; the idle timeout does.
        write(file, concurrency=1, queue=0, idleTimeout="1s")
        for client in (first, second):
            self.assertEqual(client.closed(), (1001, "no message for 1s"))


class Shutdown(ServerCase):
    def start(self, *options):
        self.server = self.enterContext(Stack()).start(Server(*options))
        return self.server

    def is_refused(self):
        try:
            Client(f"ws://{self.server.address}/").close()
        except InvalidStatus as error:
            self.assertEqual(error.response.status_code, 503)
        except (ConnectionError, ConnectionClosed, InvalidMessage):
            pass
        else:
            return False
        return True

    def test_sessions_may_end_within_the_grace_period(self):
        server = self.start("--termination-grace-period", "1h")
        client = self.client()
        server.process.terminate()
        until(lambda: request(f"http://{server.monitor}/readyz")[0] == 503, "it is unready")
        # Readiness fails first, so a client may still be admitted in between.
        until(self.is_refused, "new clients are refused")
        self.assertEqual(client.evaluate(client.page(), "6*7"), 42)
        client.close()
        self.assertEqual(server.process.wait(TIMEOUT), 0)
        self.assertEqual((server.processes(), server.files()), ([], []))

    def test_remaining_sessions_close_after_the_grace_period(self):
        server = self.start("--termination-grace-period", "5s", "--prewarm", "0")
        clients = [self.client() for _ in range(size(1, 3))]
        server.process.terminate()
        closures = [client.closed() for client in clients]
        self.assertEqual(set(closures), {(1001, "the server is shutting down")})
        status = server.process.wait(TIMEOUT)
        # The server leaves 3 s for the cleanup. Only `make soak` has a machine idle enough to require that.
        if not SOAK and server.logged("Graceful shutdown timed out"):
            self.assertNotEqual(status, 0)
            return
        self.assertEqual(status, 0)
        self.assertEqual((server.processes(), server.files()), ([], []))


if __name__ == "__main__":
    unittest.main()
