"""While Redis is connected but unresponsive, only the requests that detect it wait."""

import re

import shapes
from budget_store import Redis
from raw import Wire
from servers import Case, Gateway
from test_errors import CHAT, PROMPT, STREAM
from testbed import eventually

TOKENS = shapes.USAGE["total_tokens"]


class StalledRedis(Case):
    def setUp(self):
        super().setUp()
        self.redis = self.enterContext(Redis())
        self.limited = self.enterContext(Gateway(self.provider, redis=self.redis))
        self.client = self.wire(self.limited)
        self.requests = 0
        eventually(self.is_limited, "tokens are limited")

    def is_limited(self):
        self.requests += 1
        return "x-ratelimit-remaining-tokens" in self.call_api(CHAT, PROMPT)

    def is_all_counted(self):
        return self.redis.used_tokens() == self.requests * TOKENS

    def call_api(self, path, body):
        status, response = self.client.post(path, body).response()
        self.assertEqual(status, 200, response)
        return self.client.headers

    def stop(self):
        """Pauses Redis, and records the commands that it is sent meanwhile."""
        eventually(self.is_all_counted, "all is counted")
        self.monitor = self.enterContext(Wire(self.redis.address))
        self.monitor.send(b"MONITOR\r\n").until(b"+OK\r\n")
        self.redis.freeze()

    def admissions(self):
        """Returns how many admissions Redis has run since it was stopped, or since the last call."""
        self.redis("ECHO", "so far")
        scripts = re.findall(rb' \[0 127[^\]]*\] "EVALSHA" (.*)\r\n', self.monitor.until(b'"so far"'))
        # An admission has four keys and twelve arguments.
        return sum(len(line.split(b" ")) == 2 + 4 + 12 for line in scripts)

    def test_few_requests_wait_for_redis(self):
        self.stop()
        before = self.limited.metrics()["cortex_unshared_requests_total"]
        for _ in range(8):
            self.assertFalse(self.is_limited())
        self.assertEqual(self.limited.metrics()["cortex_unshared_requests_total"], before + 8)
        self.redis.resume()
        eventually(self.is_all_counted, "what was spent meanwhile is counted")
        self.assertLessEqual(self.admissions(), 2, "each one made a request wait")
        eventually(self.is_limited, "tokens are limited again")
        self.assertGreater(self.admissions(), 0, "the test recognises an admission")

    def test_streams_are_served(self):
        self.stop()
        for _ in range(2):
            wire = self.wire(self.limited).post(CHAT, STREAM)
            self.assertEqual(wire.head(), 200)
            self.assertEqual(list(wire.events())[-1].data, b"[DONE]")
