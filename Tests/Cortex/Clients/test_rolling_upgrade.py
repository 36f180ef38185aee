"""The last release and this revision run side by side on one Redis, as during a rollout or a rollback."""

import json
import os
import pathlib
import subprocess

from storage import Account
from test_stored_objects import INPUT, RESPONSES
from test_users import LARGE, MESH, UserCase, signed_in
from testbed import ROOT, eventually


def released_program():
    """scripts/test/prepare has built it, unless RELEASED_PROGRAMS names a folder that has it."""
    if folder := os.environ.get("RELEASED_PROGRAMS"):
        return pathlib.Path(folder, "cortex-api")
    checkout = subprocess.check_output([ROOT / "scripts/build/revision", "cortex-api"], text=True).strip()
    return pathlib.Path(checkout, ".build/unoptimised/cortex-api")


class SideBySide(UserCase):
    def replicas(self):
        self.store = self.redis()
        return self.serve(*MESH, redis=self.store, program=released_program()), self.serve(*MESH, redis=self.store)

    def test_they_agree_on_spend_also_after_redis_has_lost_it(self):
        self.keys("team", "eng", "--budget=9", "--user-budget=0.9")
        secret = self.create("Ada@Acme.example", "--team=eng")
        old, new = self.replicas()
        self.assertEqual([self.status(one, secret) for one in (old, new) * 3], [200] * 4 + [402] * 2)
        self.assertEqual(self.spend(old, secret), self.spend(new, secret))
        self.assertEqual(self.spend(new, secret)["cost"], 0.996)
        self.assertEqual(old.monitor_page("/spend.csv").body, new.monitor_page("/spend.csv").body)
        self.store("FLUSHALL")
        new.wait_for_log("Redis has lost data")
        self.assertEqual([self.status(one, secret) for one in (old, new)], [402, 402])

    def test_they_agree_on_ids_teams_and_blocks(self):
        Account(self.provider)
        self.keys("team", "eng", "--models=gpt-4.1")
        self.keys("team", "open", "--default")
        self.keys("user", "*@acme.example")
        secrets = {name: self.create(name) for name in ("Ada@Acme.example", "bob")}
        replicas = self.replicas()
        for (issuer, reader), owner in zip((replicas, replicas[::-1]), secrets, strict=True):
            name = json.loads(self.wire(issuer).post(RESPONSES, INPUT, **signed_in(owner, "eng")).response()[1])["id"]
            for user, secret in secrets.items():
                status = self.wire(reader).request("GET", f"{RESPONSES}/{name}", X_Api_Key=secret).response()[0]
                self.assertEqual(status, 200 if user == owner else 404)
            eventually(lambda one=reader, secret=secrets[owner]: self.status(one, secret, LARGE) == 403, "the team applies")
        self.keys("block", "bob")
        for replica in replicas:
            eventually(lambda one=replica: self.status(one, secrets["bob"]) == 403, "the block applies")
            self.assertEqual(replica.metrics()["cortex_keys_outdated"], 0)
