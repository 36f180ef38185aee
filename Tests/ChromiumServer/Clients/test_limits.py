"""Limits on concurrency, queueing and session duration."""

import concurrent.futures
import os
import signal
import time
import unittest

from websockets.exceptions import ConnectionClosed, InvalidMessage, InvalidStatus

from http_client import RawConnection
from servers import HANDSHAKE, Client, Server, until
from testbed import TIMEOUT, size


class ServerCase(unittest.TestCase):
    def start(self, *options):
        self.server = self.enterContext(Server(*options))
        return self.server

    def client(self, path="/"):
        return self.enterContext(Client(f"ws://{self.server.address}{path}"))

    def refusal(self, path="/"):
        with self.assertRaises(InvalidStatus) as raised:
            self.client(path)
        return raised.exception.response


class Limits(ServerCase):
    """Each test has its own server, on which at most one timeout is short."""

    QUEUE = size(1, 20)

    def wait_for_sessions(self, count):
        until(lambda: self.server.sessions == count, f"there are {count} sessions")

    def wait_for_queue(self, length):
        until(lambda: self.metric("chromium_queue_length") == length, f"{length} are queued")

    def metric(self, name):
        return self.server.metrics()[name]

    def check_ended(self, reason, count=1):
        self.wait_for_sessions(0)
        self.assertEqual(self.metric(f'chromium_sessions_total{{end="{reason}"}}'), count)

    def test_clients_beyond_the_concurrency_are_queued_or_refused(self):
        self.start("--concurrency", "2", "--queue", self.QUEUE)
        holders = [self.client(), self.client()]

        # A client that disconnects leaves the queue.
        with RawConnection(self.server.port) as waiting:
            waiting.send(HANDSHAKE)
            self.wait_for_queue(1)
        self.wait_for_queue(0)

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
            self.assertEqual(self.server.probe("/healthz").status, 200)
            for holder in holders:
                holder.close()
        self.assertEqual(sum(result.result() for result in results), self.QUEUE)
        for response in refusals:
            self.assertEqual(response.status_code, 429)
            self.assertGreaterEqual(int(response.headers["Retry-After"]), 1)
            self.assertTrue(response.body)
        self.assertEqual(self.metric('chromium_refused_clients_total{reason="queue_full"}'), excess)
        self.assertEqual(self.metric("chromium_queue_wait_seconds_count"), 2 + self.QUEUE)
        # The client that left the queue never got a session.
        self.check_ended("left", 2 + self.QUEUE)
        until(lambda: not self.server.processes(), "no browser is left")

    def test_a_client_leaves_the_queue_after_the_queue_timeout(self):
        self.start("--concurrency", "1", "--queue-timeout", "500ms")
        holder = self.client()
        started = time.monotonic()
        response = self.refusal()
        self.assertGreaterEqual(time.monotonic() - started, 0.5)
        self.assertEqual(response.status_code, 429)
        self.assertIn("Retry-After", response.headers)
        self.assertEqual(self.metric("chromium_queue_length"), 0)
        self.assertEqual(self.metric('chromium_refused_clients_total{reason="queue_timeout"}'), 1)
        holder.close()
        self.check_ended("left")

    def test_commands_postpone_the_idle_timeout_and_pings_do_not(self):
        self.start("--idle-timeout", "3s")
        sent = [time.monotonic()] * 2
        client = self.client()
        # If this process stalls, the session rightly ends during the commands.
        with self.assertRaises(ConnectionClosed) as raised:
            for _ in range(40):
                now = time.monotonic()
                client("Browser.getVersion")
                sent.append(now)
                time.sleep(0.1)
            until(lambda: not client.socket.ping(ack_on_close=True).wait(TIMEOUT), "it is closed")
        # The last command may have crossed the timer.
        self.assertGreaterEqual(time.monotonic() - sent[-2], 3)
        self.assertEqual((raised.exception.rcvd.code, raised.exception.rcvd.reason),
                         (1001, "no message for 3s"))
        self.check_ended("idle")

    def test_the_session_timeout_ends_busy_sessions_and_hung_browsers(self):
        self.start("--session-timeout", "15s")
        hung = self.client()
        os.kill(hung.browser_process(), signal.SIGSTOP)
        started = time.monotonic()
        busy = self.client()
        with self.assertRaises(ConnectionClosed) as raised:
            until(lambda: not busy("Browser.getVersion"), "it is closed")
        self.assertGreaterEqual(time.monotonic() - started, 15)
        self.assertEqual(hung.closed(), (1001, "the session timeout of 15s expired"))
        self.assertEqual(raised.exception.rcvd.code, 1001)
        self.check_ended("session_timeout", 2)
        until(lambda: not self.server.processes() and not self.server.files(), "nothing is left")
        self.assertEqual(self.metric("chromium_leaked_processes"), 0)

    def test_pages_that_no_client_attaches_to_end(self):
        self.start("--connect-timeout", "15s")

        def new_page():
            return self.server.get("/json/new?about:blank", "PUT").json()["id"]

        client = self.client(f"/devtools/page/{new_page()}")
        unused = new_page()
        self.wait_for_sessions(1)
        until(lambda: len(self.server.browsers()) == 1, "its browser is gone")
        self.assertEqual(self.server.get(f"/json/activate/{unused}").status, 404)
        self.assertEqual(self.refusal(f"/devtools/page/{unused}").status_code, 404)
        # The older session stays, because it has a client.
        self.assertEqual(client.evaluate(None, "1+1"), 2)
        client.close()
        self.check_ended("connect_timeout")


class Shutdown(ServerCase):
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
        server = self.start("--termination-grace-period", "1h", "--prewarm", "1")
        client = self.client()
        server.process.terminate()
        until(lambda: server.probe("/readyz").status == 503, "it is unready")
        # Readiness fails first, so a client may still be admitted in between.
        until(self.is_refused, "new clients are refused")
        self.assertEqual(client.evaluate(client.page(), "6*7"), 42)
        client.close()
        self.assertEqual(server.process.wait(TIMEOUT), 0)
        self.assertEqual((server.processes(), server.files()), ([], []))

    def test_remaining_sessions_close_after_the_grace_period(self):
        server = self.start("--termination-grace-period", "5s")
        clients = [self.client() for _ in range(size(1, 3))]
        server.process.terminate()
        closures = [client.closed() for client in clients]
        self.assertEqual(set(closures), {(1001, "the server is shutting down")})
        self.assertEqual(server.process.wait(TIMEOUT), 0, server.output)
        self.assertEqual((server.processes(), server.files()), ([], []))


if __name__ == "__main__":
    unittest.main()
