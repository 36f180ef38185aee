"""How many at once, how long to wait, and how long a session may last."""

import json
import pathlib
import signal
import tempfile
import threading
import time
import unittest

from websockets.exceptions import InvalidStatus

from servers import Client, Server, Stack, request, until


class Limits(unittest.TestCase):
    def start(self, *options):
        stack = Stack()
        self.addCleanup(stack.close)
        return stack.start(Server(*options))

    def client(self, server, path="/", **options):
        client = Client(f"ws://{server.address}{path}", **options)
        self.addCleanup(client.close)
        return client

    def refusal(self, server):
        with self.assertRaises(InvalidStatus) as raised:
            self.client(server)
        return raised.exception.response

    def test_who_is_too_many_waits_in_the_queue(self):
        server = self.start("--concurrency", "1", "--queue", "1", "--prewarm", "0")
        first = self.client(server)
        second = {}

        def wait():
            with Client(f"ws://{server.address}/") as client:
                second["version"] = client("Browser.getVersion")["product"]

        thread = threading.Thread(target=wait)
        thread.start()
        until(lambda: server.metrics()["chromium_queue_length"] == 1, "the second waits")
        # One more finds the queue full.
        response = self.refusal(server)
        self.assertEqual(response.status_code, 429)
        self.assertGreaterEqual(int(response.headers["Retry-After"]), 1)
        self.assertTrue(response.body)
        self.assertEqual(server.sessions, 1)
        first.close()
        thread.join(60)
        self.assertIn("Chrome/", second["version"])
        until(lambda: server.sessions == 0, "all have ended")
        metrics = server.metrics()
        self.assertEqual(metrics["chromium_queue_length"], 0)
        self.assertEqual(metrics['chromium_refused_clients_total{reason="queue_full"}'], 1)
        self.assertGreaterEqual(metrics["chromium_queue_wait_seconds_count"], 2)

    def test_nobody_waits_for_longer_than_the_queue_timeout(self):
        server = self.start(
            "--concurrency", "1", "--queue", "5", "--queue-timeout", "500ms", "--prewarm", "0")
        self.client(server)("Browser.getVersion")
        started = time.monotonic()
        response = self.refusal(server)
        self.assertEqual(response.status_code, 429)
        self.assertIn("Retry-After", response.headers)
        self.assertGreaterEqual(time.monotonic() - started, 0.5)
        metrics = server.metrics()
        self.assertEqual(metrics["chromium_queue_length"], 0)
        self.assertEqual(metrics['chromium_refused_clients_total{reason="queue_timeout"}'], 1)

    def test_who_gives_up_waiting_leaves_the_queue(self):
        server = self.start("--concurrency", "1", "--queue", "1", "--prewarm", "0")
        first = self.client(server)
        with server.socket() as waiting:
            waiting.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket"
                            b"\r\nSec-WebSocket-Version: 13\r\n"
                            b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
            until(lambda: server.metrics()["chromium_queue_length"] == 1, "it waits")
        until(lambda: server.metrics()["chromium_queue_length"] == 0, "it has left")
        first.close()
        # No browser was begun for who is not there.
        until(lambda: server.sessions == 0, "the session has ended")
        until(lambda: not server.processes(), "no browser is left")

    def test_no_queue_at_all(self):
        server = self.start("--concurrency", "1", "--queue", "0", "--prewarm", "0")
        self.client(server)("Browser.getVersion")
        self.assertEqual(self.refusal(server).status_code, 429)

    def test_idle_sessions_end(self):
        server = self.start("--idle-timeout", "3s")
        client = self.client(server)
        for _ in range(9):
            client("Browser.getVersion")
            time.sleep(0.4)
        # Longer than that, and not idle; a ping is no traffic of the protocol.
        client.socket.ping()
        started = time.monotonic()
        code, reason = client.closed()
        self.assertEqual(code, 1001)
        self.assertTrue(reason)
        self.assertLess(time.monotonic() - started, 15)
        until(lambda: server.sessions == 0, "the session has ended")

    def test_sessions_end_however_busy_they_are(self):
        server = self.start("--session-timeout", "5s", "--idle-timeout", "3s")
        client = self.client(server)
        started = time.monotonic()

        def busy():
            while time.monotonic() < started + 20:
                client.send("Browser.getVersion")
                time.sleep(0.1)

        thread = threading.Thread(target=lambda: self.assertRaises(Exception, busy))
        thread.start()
        code, reason = client.closed()
        thread.join()
        self.assertEqual(code, 1001)
        self.assertTrue(reason)
        self.assertLess(time.monotonic() - started, 20)

    def test_pages_that_nobody_attaches_to_end(self):
        server = self.start("--connect-timeout", "4s", "--prewarm", "0")
        page = json.loads(server.get("/json/new?about:blank", "PUT")[2])
        self.assertEqual(server.sessions, 1)
        until(lambda: server.sessions == 0, "nobody came")
        until(lambda: not server.processes(), "its browser is gone")
        self.assertEqual(server.get(f"/json/activate/{page['id']}")[0], 404)
        with self.assertRaises(InvalidStatus) as raised:
            self.client(server, f"/devtools/page/{page['id']}")
        self.assertEqual(raised.exception.response.status_code, 404)
        # One that somebody attached to stays.
        page = json.loads(server.get("/json/new?about:blank", "PUT")[2])
        client = self.client(server, f"/devtools/page/{page['id']}")
        time.sleep(4.5)
        self.assertEqual(client("Runtime.evaluate", expression="1+1")["result"]["value"], 2)

    def test_limits_change_without_a_restart(self):
        with tempfile.TemporaryDirectory() as directory:
            limits = pathlib.Path(directory) / "limits.json"
            limits.write_text('{"concurrency": 1, "queue": 0}')
            server = self.start("--limits-file", str(limits), "--prewarm", "0")
            first = self.client(server)
            first("Browser.getVersion")
            self.assertEqual(self.refusal(server).status_code, 429)
            limits.write_text('{"concurrency": 2, "queue": 0}')
            server.process.send_signal(signal.SIGHUP)
            second = until(lambda: self.admitted(server), "there is room for a second")
            self.assertEqual(self.refusal(server).status_code, 429)
            # What cannot be read changes nothing, and is said.
            limits.write_text('{"concurrency": -3}')
            server.process.send_signal(signal.SIGHUP)
            until(lambda: any(line.get("level") == "error" for line in server.lines()), "it is said")
            self.assertEqual(self.refusal(server).status_code, 429)
            # Without a signal too; those that are there already stay.
            limits.write_text('{"concurrency": 1, "queue": 0, "idleTimeout": "1s"}')
            self.assertEqual(first.closed()[0], 1001)
            self.assertEqual(second.closed()[0], 1001)

    def admitted(self, server):
        try:
            return self.client(server)
        except InvalidStatus:
            return None


class Shutdown(unittest.TestCase):
    def test_sessions_may_end_within_the_grace_period(self):
        with Stack() as stack:
            server = stack.start(Server("--termination-grace-period", "20s"))
            client = stack.enter_context(Client(f"ws://{server.address}/"))
            page = client.page()
            server.process.terminate()
            until(lambda: request(f"http://{server.monitor}/readyz")[0] == 503, "it is unready")
            self.assertEqual(client.evaluate(page, "6*7"), 42)
            self.refuse(server)
            client.close()
            self.assertEqual(server.process.wait(15), 0)
            self.assertEqual((server.processes(), server.files()), ([], []))

    def refuse(self, server):
        try:
            with Client(f"ws://{server.address}/"):
                self.fail("admitted")
        except InvalidStatus as error:
            self.assertEqual(error.response.status_code, 503)
        except OSError:
            pass

    def test_the_rest_is_closed_at_its_end(self):
        with Stack() as stack:
            server = stack.start(Server("--termination-grace-period", "5s"))
            clients = [stack.enter_context(Client(f"ws://{server.address}/")) for _ in range(3)]
            server.process.terminate()
            for client in clients:
                self.assertEqual(client.closed()[0], 1001)
            self.assertEqual(server.process.wait(15), 0)
            self.assertEqual((server.processes(), server.files()), ([], []))


if __name__ == "__main__":
    unittest.main()
