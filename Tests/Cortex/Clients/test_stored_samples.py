"""What earlier revisions have stored, in the keys file and in Redis, opens whole."""

import collections
import json

from storage import Account
from stored_samples import ADA, CY, DEE, FOLDER, load
from test_users import HEADER, LARGE, MESH, UserCase, signed_in


def totals(report):
    """Returns the cost, the requests and the tokens of each user and team, whatever the case of the name."""
    found = collections.defaultdict(collections.Counter)
    for account in report["data"] + report["teams"]:
        for row in account["models"]:
            found[account["id"].lower()].update(
                cost=round(row["cost"] * 1e9), requests=row["requests"], tokens=row["input_tokens"] + row["output_tokens"])
    return found


class Samples(UserCase):
    def check(self, revision):
        sample = json.loads((FOLDER / f"{revision}.json").read_text())
        secrets, ids, redis = sample["secrets"], sample["ids"], self.redis()
        (self.directory / "keys.json").write_text(sample["keys_file"])
        load(sample, redis)
        Account(self.provider).ids.update(*ids.values())
        # Each start migrates, and only the first may change anything.
        gateway = [self.serve(*MESH, redis=redis) for _ in range(2)][1]

        recorded = totals(sample["report"])
        for period in "month", "day":
            report = gateway.monitor_page(f"/spend?period={period}").json()
            self.assertEqual(totals(report), recorded)
            self.assertEqual([one["user"] for one in report["data"]], [ADA.lower(), "bob", DEE.lower()])
            self.assertEqual({user["user"] for team in report["teams"] for user in team["users"]},
                             {ADA.lower(), "bob", DEE.lower()})
        self.assertEqual(round(self.spend(gateway, secrets["ada"])["budget"]["spent"] * 1e9),
                         recorded[f"user:{ADA.lower()}"]["cost"])
        self.assertEqual(round(self.spend(gateway, secrets["chat"])["key_budget"]["spent"] * 1e9),
                         recorded[f"user:{DEE.lower()}"]["cost"])
        self.assertEqual([self.status(gateway, secrets[name]) for name in ("ada", "bob")], [402, 402])
        # Her team, which allows only another model, is remembered.
        self.assertEqual(self.status(gateway, secrets["ada"], LARGE), 403)
        self.assertEqual(self.spend(gateway, secrets["ada"])["team_budget"]["limit"], 50)

        ways = {"ada": {"X_Api_Key": secrets["ada"]}, "bob": {"X_Api_Key": secrets["bob"]},
                "dee": {"X_Api_Key": secrets["chat"], HEADER: DEE.lower()}, "cy": signed_in(CY, "eng")}
        for owner, names in ids.items():
            for name in names:
                path = f"/v1/{'files' if name.startswith('file') else 'responses'}/{name}"
                statuses = {user: self.wire(gateway).request("GET", path, **way).response()[0] for user, way in ways.items()}
                self.assertEqual(statuses, dict.fromkeys(ways, 404) | {owner: 200})

        # An edit writes the file again, with what the gateway has read from it.
        self.keys("user", "new")
        users = json.loads((self.directory / "keys.json").read_text())["users"]
        self.assertEqual(users[ADA.lower()], {"budget": 0.001, "tools": ["web"]})

    def test_cbb56f70(self):
        self.check("cbb56f70")

    def test_e14582fc(self):
        self.check("e14582fc")
