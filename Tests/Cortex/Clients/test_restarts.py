"""Spend outlasts a restart of the gateway or of Redis."""

import json

from storage import Account
from test_stored_objects import INPUT, RESPONSES
from test_users import MESH, UserCase, signed_in
from testbed import eventually

# The gateway then chooses the state file itself.
DEFAULT = {"STATE_FILE": ""}


class WithoutRedis(UserCase):
    def test_a_spent_budget_an_id_and_a_team_outlast_a_crash(self):
        Account(self.provider)
        self.keys("team", "search", "--user-budget=0.001")
        secret = self.create("ada")
        gateway = self.serve(*MESH, **DEFAULT)
        status, body = self.wire(gateway).post(RESPONSES, INPUT, **signed_in("ada", "search")).response()
        self.assertEqual(status, 200)
        before, file = self.spend(gateway, secret), self.directory / "keys.json.state"
        # Both the user and the team have a total, and a row for the day and one for the month.
        eventually(lambda: [file.read_text().count(f'["{table}"') for table in ("money", "spend")] == [2, 4], "all is saved")
        with self.assertRaisesRegex(AssertionError, "another gateway is using it"):
            self.serve(*MESH, **DEFAULT)
        gateway.kill()
        gateway = self.serve(*MESH, **DEFAULT)
        self.assertEqual(self.spend(gateway, secret), before)
        self.assertEqual(self.status(gateway, secret), 402)
        read = self.wire(gateway).request("GET", f"{RESPONSES}/{json.loads(body)['id']}", X_Api_Key=secret)
        self.assertEqual(read.response()[0], 200)
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)

    def test_a_shutdown_saves_the_last_charge_and_a_crash_keeps_the_one_that_spends_a_budget(self):
        secret = self.create("ada", "--budget=0.4")
        gateway = self.serve(**DEFAULT)
        self.assertEqual(self.status(gateway, secret), 200)
        self.assertEqual(gateway.terminate(), 0)
        gateway = self.serve(**DEFAULT)
        self.assertEqual(self.status(gateway, secret), 200)
        gateway.kill()
        self.assertEqual(self.status(self.serve(**DEFAULT), secret), 402)

    def test_a_budget_in_money_needs_a_lasting_place(self):
        self.create("ada")
        with self.assertRaisesRegex(AssertionError, "--budget requires .* --redis-address .* --state-file"):
            self.serve("--budget=1", STATE_FILE="none")
        with self.assertRaisesRegex(AssertionError, "the state file /missing/state cannot be used"):
            self.serve(STATE_FILE="/missing/state")
        gateway = self.serve(STATE_FILE="none")
        self.keys("team", "search", "--user-budget=1")
        eventually(lambda: gateway.metrics()["cortex_keys_outdated"] == 1, "the budget is refused")
        with self.assertRaisesRegex(AssertionError, '"user_budget" requires .* --state-file'):
            self.serve(STATE_FILE="none")


class WithRedis(UserCase):
    def test_replicas_restore_the_totals_that_redis_has_lost_and_say_so(self):
        secret, redis = self.create("ada", "--budget=0.4"), self.redis()
        replicas = [self.serve(redis=redis) for _ in range(2)]
        self.assertEqual([self.status(one, secret) for one in replicas * 2], [200, 200, 402, 402])
        self.assertEqual([one.metrics()["cortex_redis_losses_total"] for one in replicas], [0, 0])
        redis("FLUSHALL")
        for replica in replicas:
            replica.wait_for_log("Redis has lost data")
            self.assertGreater(replica.metrics()["cortex_redis_losses_total"], 0)
        new = self.serve(redis=redis)
        self.assertEqual(self.status(new, secret), 402)
        self.assertEqual(self.spend(new, secret)["key_budget"]["spent"], 0.498)

    def test_data_of_a_later_version_stops_the_gateway(self):
        self.create("ada")
        redis = self.redis()
        redis("SET", "cortex:version", "2")
        with self.assertRaisesRegex(AssertionError, "the data in Redis has version 2"):
            self.serve(redis=redis)
