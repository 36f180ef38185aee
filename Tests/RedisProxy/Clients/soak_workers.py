"""Job queues and valkey-py behind the proxy, across a restart of the server."""

import asyncio
import os
import pathlib
import sys
import tempfile
import time
import unittest

import bullmq
import celery
import redis
import rq
import valkey

from local_process import Process
from redis_topologies import Server
from servers import DURABLE, VALKEY, Proxy
from testbed import TIMEOUT, eventually

CELERY_TASKS = """
import celery

app = celery.Celery(broker="{url}", backend="{url}")

@app.task(name="add")
def add(a, b):
    return a + b
"""


class Workers(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server(*DURABLE))
        self.proxy = self.enterContext(Proxy(self.server))
        self.url = f"redis://127.0.0.1:{self.proxy.port}/1"

    def restart_under_a_blocked_worker(self):
        eventually(lambda: "blocked_clients:0" not in self.server("INFO", "clients"), "the worker blocks")
        self.server.kill()
        time.sleep(1)  # The length of the outage.
        self.server.start()

    def test_a_celery_worker_survives_a_restart(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(directory, "tasks.py").write_text(CELERY_TASKS.format(url=self.url))
        worker = self.enterContext(Process(
            sys.executable, "-m", "celery", "-A", "tasks", "worker", "--pool", "solo",
            environment=os.environ | {"PYTHONPATH": directory}))

        with celery.Celery(broker=self.url, backend=self.url) as app:
            self.assertEqual(app.send_task("add", (1, 2)).get(TIMEOUT), 3)
            self.restart_under_a_blocked_worker()
            self.assertEqual(app.send_task("add", (3, 4)).get(TIMEOUT), 7)
        self.assertIsNone(worker.process.poll())

    def test_an_rq_worker_survives_a_restart(self):
        worker = self.enterContext(Process(
            sys.executable, "-m", "rq.cli", "worker", "--url", self.url, "--worker-class", "rq.SimpleWorker"))
        queue = rq.Queue(connection=self.enterContext(redis.Redis.from_url(self.url)))

        def add(a, b):
            job = queue.enqueue("operator.add", a, b)
            return eventually(lambda: job.return_value(refresh=True), "the job has run")

        self.assertEqual(add(1, 2), 3)
        self.restart_under_a_blocked_worker()
        self.assertEqual(add(3, 4), 7)
        self.assertIsNone(worker.process.poll())

    def test_a_bullmq_worker_is_counted_and_survives_a_restart(self):
        async def run():
            results = asyncio.Queue()

            async def process(job, _token):
                results.put_nowait(job.data)

            options = {"connection": self.url}
            queue, worker = bullmq.Queue("jobs", options), bullmq.Worker("jobs", process, options)
            try:
                await queue.add("job", {"n": 1})
                self.assertEqual(await results.get(), {"n": 1})
                self.assertGreater(await queue.get_workers_count(), 0)
                await asyncio.to_thread(self.restart_under_a_blocked_worker)
                await queue.add("job", {"n": 2})
                self.assertEqual(await results.get(), {"n": 2})
            finally:
                await worker.close(force=True)
                await queue.close()

        asyncio.run(asyncio.wait_for(run(), TIMEOUT))

    def test_valkey_py_parses_client_info_and_list(self):
        server = self.enterContext(Server(program=VALKEY))
        proxy = self.enterContext(Proxy(server))
        for protocol in (2, 3):
            with (valkey.Valkey(port=proxy.port, protocol=protocol, client_name="me") as client,
                  valkey.Valkey(port=server.port, protocol=protocol) as direct):
                info = client.client_info()
                self.assertEqual(list(info), list(direct.client_info()))
                self.assertEqual((info["name"], info["id"]), ("me", client.client_id()))
                self.assertIn("me", [entry["name"] for entry in client.client_list()])
