"""Job queues and caches work on a cluster with the settings in the README's table."""

import asyncio
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import bullmq
import redis

from local_process import Process
from redis_topologies import Cluster
from servers import Proxy
from testbed import ROOT, TIMEOUT

README = (ROOT / "cluster/applications/redis-proxy/README.md").read_text()


def settings(framework):
    """Returns the pieces of code in a framework's row of the table."""
    return re.findall(r"`(.*?)`", re.search(rf"^\| {framework} .*?\|(.*)", README, re.MULTILINE)[1])


class Frameworks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.proxy = cls.enterClassContext(Proxy(cls.enterClassContext(Cluster()).primaries[0]))
        cls.url = f"redis://127.0.0.1:{cls.proxy.port}/0"

    def run_application(self, module, client, worker=(), **variables):
        """Runs a worker on `module`, and returns what the code `client` prints after it has imported that."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        pathlib.Path(folder, "tasks.py").write_text(f"url = {self.url!r}\n{module}")
        environment = os.environ | {"PYTHONPATH": folder} | variables
        if worker:
            self.enterContext(Process(sys.executable, "-m", *worker, environment=environment))
        done = subprocess.run([sys.executable, "-c", f"from tasks import *\n{client}"], env=environment,
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def test_celery(self):
        first, second = settings("Celery")
        module = f"""import celery
app = celery.Celery(broker=url, backend=url)
app.conf.{first}
app.conf.{second}
@app.task
def add(a, b): return a + b
@app.task
def total(numbers): return sum(numbers)
"""
        client = "print(add.delay(1, 2).get(), celery.chord([add.s(n, n) for n in range(5)])(total.s()).get())"
        self.assertEqual(self.run_application(module, client, ["celery", "-A", "tasks", "worker", "--pool", "solo"]), "3 20")

    def test_rq(self):
        name, value = settings("RQ")[0].split("=")
        client = """import redis, rq
queue = rq.Queue(connection=redis.Redis.from_url(url))
job = queue.enqueue("operator.add", 3, 4, depends_on=queue.enqueue("operator.add", 1, 2))
print(job.latest_result(timeout=100).return_value)
"""
        worker = ["rq.cli", "worker", "--url", self.url, "--worker-class", "rq.SimpleWorker"]
        self.assertEqual(self.run_application("", client, worker, **{name: value}), "7")

    def test_dramatiq(self):
        module = f"""import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results, backends
broker = {settings("Dramatiq")[0]}
broker.add_middleware(Results(backend=backends.RedisBackend(url=url)))
dramatiq.set_broker(broker)
add = dramatiq.actor(lambda a, b: a + b, actor_name="add", store_results=True)
"""
        client = """messages = [add.send_with_options(args=(1, n), delay=n or None) for n in (0, 9)]
print(*(message.get_result(block=True, timeout=100_000) for message in messages))
"""
        self.assertEqual(self.run_application(module, client, ["dramatiq", "tasks", "-p", "1", "-t", "1"]), "1 10")

    def test_both_caches_of_django(self):
        module = f"""from django.conf import settings
settings.configure(CACHES={{name: {{"BACKEND": backend, "LOCATION": url, {settings("Django")[0]}}} for name, backend in (
    ("default", "django.core.cache.backends.redis.RedisCache"), ("other", "django_redis.cache.RedisCache"))}})
from django.core.cache import caches
"""
        client = """for cache in caches.all():
    cache.clear()
    cache.set_many(dict(a=1, b=2, c=3), timeout=900)
    cache.incr("a")
    cache.delete_many(["b", "d"])
    print(cache.get_many("abc"))
print(caches["other"].delete_pattern("*"))
"""
        self.assertEqual(self.run_application(module, client).splitlines(), ["{'a': 2, 'c': 3}"] * 2 + ["2"])

    def test_bullmq(self):
        async def run():
            results = asyncio.Queue()

            async def process(job, _token):
                results.put_nowait(job.data)

            options = {"connection": self.url, "prefix": settings("BullMQ")[0].split('"')[1]}
            queue, worker = bullmq.Queue("jobs", options), bullmq.Worker("jobs", process, options)
            try:
                await queue.add("job", {"n": 1})
                return await results.get()
            finally:
                await worker.close(force=True)
                await queue.close()

        self.assertEqual(asyncio.run(asyncio.wait_for(run(), TIMEOUT)), {"n": 1})

    def test_a_default_pipeline_fails_with_a_pointer_to_the_table(self):
        with redis.Redis.from_url(self.url) as client:
            with self.assertRaisesRegex(redis.ResponseError, 'see "Use a cluster" in its README'):
                client.pipeline().set("a", 1).set("b", 2).execute()
            self.assertEqual(client.pipeline(transaction=False).set("a", 1).set("b", 2).execute(), [True, True])
        self.assertIn("\n### Use a cluster\n", README)
