"""A user has one team, one budget and one list of models, with a key, a token or a front end."""

import csv
import io
import json

from costs import key
from test_errors import CHAT, OPEN, PROMPT, STREAM
from test_teams import TeamCase
from testbed import TIMEOUT, eventually

HEADER, ADA = "X-OpenWebUI-User-Email", "ada@example.com"
MESH = "--trust-user-header", "--team-header=X-Team"
LARGE = {**PROMPT, "model": "gpt-5.5-pro"}


def signed_in(name, team=None):
    return {"X-Auth-Request-User": name, **({"X-Team": team} if team else {})}


class UserCase(TeamCase):
    def front_end(self, *options, owner="chat"):
        return self.create(owner, "--user-header", HEADER, *options)

    def speak(self, gateway, secret, *people, body=PROMPT):
        return [self.status(gateway, secret, body, **{HEADER: person}) for person in people]

    def error(self, gateway, secret, status, **headers):
        return self.assert_error(self.wire(gateway).post(CHAT, PROMPT, X_Api_Key=secret, **headers), status)["message"]


class OneRecord(UserCase):
    def check_three_ways(self, secret, token, gateways):
        """Each request costs 0.249, of a budget of 0.7."""
        chat = self.front_end("--team=search", "--budget=9")
        self.keys("user", "bob", "--team=search")
        ways = list(zip(gateways, ("unused", secret, chat), (token, {}, {HEADER: ADA}), strict=True))

        def statuses(body=PROMPT):
            return [self.status(gateway, one, body, **headers) for gateway, one, headers in ways]

        self.assertEqual([statuses(LARGE), statuses(), statuses()], [[403] * 3, [200] * 3, [402] * 3])
        report = gateways[0].monitor_page("/spend").json()
        self.assertEqual([(one["user"], one["cost"]) for one in report["data"] + report["teams"][0]["users"]], [(ADA, 0.747)] * 2)
        rows = csv.DictReader(io.StringIO(gateways[0].monitor_page("/spend.csv").body.decode()))
        self.assertEqual({(row["user"], row["team"]) for row in rows}, {(ADA, "search")})
        self.assertEqual(gateways[0].metrics()['cortex_budget_used_ratio{scope="user",team="search"}'], 1)
        self.keys("user", ADA, "--budget=2")
        for gateway in gateways:
            eventually(lambda one=gateway: self.spend(one, secret)["budget"]["limit"] == 2, "the file is reloaded")
        self.assertEqual(statuses(), [200] * 3)
        self.assertEqual(self.speak(gateways[0], chat, "bob", "bob", "bob", "bob"), [200, 200, 200, 402])

    def setUp(self):
        super().setUp()
        self.keys("team", "search", "--user-budget=0.7", "--models=gpt-4.1")

    def test_with_the_team_in_the_keys_file(self):
        secret = self.create(ADA, "--team=search")
        self.check_three_ways(secret, signed_in(ADA), [self.serve("--trust-user-header")] * 3)

    def test_with_the_team_only_in_the_token_and_one_way_on_each_replica(self):
        secret, redis = self.create(ADA), self.redis()
        self.check_three_ways(secret, signed_in(ADA, "search"), [self.serve(*MESH, redis=redis) for _ in range(3)])

    def test_the_team_header_counts_only_if_it_is_configured_and_the_mesh_names_the_user(self):
        self.keys("team", "open")
        secret = self.create(ADA)
        self.assertIn("team is not known", self.error(self.serve("--trust-user-header"), "", 403, **signed_in("bob", "open")))
        gateway = self.serve(*MESH)
        self.assertEqual(self.status(gateway, "", LARGE, **signed_in(ADA, "search")), 403)
        self.assertEqual(self.status(gateway, secret, LARGE, **{"X-Team": "open"}), 403)
        self.assertIn("keys team", self.error(gateway, "", 403, **signed_in("bob", "serach")))
        self.assertEqual(self.status(gateway, "", LARGE, **signed_in(ADA, "open")), 200)
        self.assertEqual(self.status(gateway, secret, LARGE), 200)
        self.keys("user", ADA, "--team=search")
        eventually(lambda: self.status(gateway, "", LARGE, **signed_in(ADA, "open")) == 403, "the record overrides the token")

    def test_a_team_that_cannot_be_read_opens_no_model(self):
        secret, redis = self.create(ADA), self.redis()
        knowing, other = (self.serve(*MESH, redis=redis) for _ in range(2))
        self.status(knowing, "", **signed_in(ADA, "search"))
        redis.kill()
        self.assertEqual([self.status(gateway, secret, LARGE) for gateway in (knowing, other)], [403, 503])

    def test_a_key_is_refused_until_its_owners_team_is_known(self):
        secret, gateway = self.create(ADA), self.serve(*MESH)
        self.assertIn("team is not known", self.error(gateway, secret, 403))
        self.assertEqual([self.status(gateway, "", **signed_in(ADA, "search")), self.status(gateway, secret)], [200, 200])

    def test_a_person_who_has_left_their_team_is_refused_on_every_way_in(self):
        secret, gateway = self.create(ADA), self.serve(*MESH)
        front_ends = self.front_end("--team=search"), self.front_end(owner="bot")
        self.assertEqual(self.status(gateway, "", **signed_in(ADA, "search")), 200)
        self.assertEqual([self.speak(gateway, one, ADA) for one in front_ends], [[200]] * 2)
        self.assertIn("team is not known", self.error(gateway, "", 403, **signed_in(ADA)))
        self.assertEqual(self.status(gateway, secret), 403)
        self.assertEqual([self.speak(gateway, one, ADA) for one in front_ends], [[403]] * 2)

    def test_a_block_counts_although_the_same_edit_is_invalid_and_such_an_edit_lifts_none(self):
        secret, gateway = self.create(ADA, "--team=search"), self.serve()
        file = self.directory / "keys.json"
        contents = json.loads(file.read_text())
        file.write_text(json.dumps(contents | {"users": {ADA: {"blocked": True, "colour": "red"}}}))
        eventually(lambda: len(gateway.log("File is invalid, keeping its previous contents")) >= 1, "the file is refused")
        self.assertIn("blocked", self.error(gateway, secret, 403))
        file.write_text(json.dumps(contents | {"default_team": "missing"}))
        gateway.wait_for_log("default_team")
        self.assertIn("blocked", self.error(gateway, secret, 403))

    def test_a_proxy_may_repeat_its_headers_with_the_same_values(self):
        gateway = self.serve(*MESH)
        for other, status in (ADA, 200), ("bob", 400), ("", 400):
            headers = [f"X-Auth-Request-User: {name}" for name in (ADA, other)] + 2 * ["X-Team: search"]
            self.assertEqual(self.wire(gateway).post(CHAT, PROMPT, *headers).response()[0], status)

    def test_a_budget_of_zero_stops_a_person_on_every_way_in(self):
        secret, chat = self.create(ADA, "--budget=9"), self.front_end("--team=search", "--budget=9")
        self.keys("user", ADA, "--budget=0")
        gateway = self.serve(*MESH)
        self.assertEqual([self.status(gateway, "", **signed_in(ADA, "search")), self.status(gateway, secret),
                          *self.speak(gateway, chat, ADA)], [402] * 3)

    def test_the_stricter_of_key_and_user_wins(self):
        wide = self.create(ADA, "--team=search", "--models=gpt-*", "--budget=9")
        narrow, poor = self.create(ADA, "--models=o3"), self.create(ADA, "--budget=0.1")
        gateway = self.serve("--trust-user-header")
        self.assertEqual([self.status(gateway, wide, LARGE), self.status(gateway, narrow)], [403, 403])
        self.assertEqual([self.status(gateway, narrow, **signed_in(name)) for name in (ADA, "bob")], [403, 403])
        self.assertEqual([self.status(gateway, one) for one in (poor, poor, wide, wide, wide)], [200, 402, 200, 200, 402])

    def test_a_user_keeps_the_team_of_a_revoked_key_and_loses_a_stream_with_its_model(self):
        file = {"teams": {"t": {"models": ["gpt-4.1"]}}, "keys": [key(ADA, team="t")]}
        (self.directory / "keys.json").write_text(json.dumps(file))
        self.keys("revoke", ADA)
        gateway = self.serve("--trust-user-header")
        self.assertEqual(self.status(gateway, "", LARGE, **signed_in(ADA)), 403)
        self.provider.enqueue([OPEN, self.gate()])
        self.assertEqual(self.wire(gateway).post(CHAT, STREAM, **signed_in(ADA)).head(), 200)
        self.keys("team", "t", "--models=o3")
        self.assertTrue(self.provider.request().disconnected.wait(TIMEOUT))


class FrontEnds(UserCase):
    def test_each_user_has_a_budget_within_that_of_the_key_and_its_team(self):
        self.keys("team", "search", "--budget=1.4", "--user-budget=0.4", "--default")
        secret = self.front_end("--team=search", "--budget=0.9")
        other = self.front_end("--team=search", "--budget=9", owner="bot")
        for redis in None, self.redis():
            gateway = self.serve("--budget=0.1", redis=redis)
            self.assertEqual(self.speak(gateway, secret, "ada", "ada", "ada", "bob", "cy"), [200, 200, 402, 200, 200])
            self.assertIn("API key's budget of 0.9", self.error(gateway, secret, 402, **{HEADER: "dee"}))
            self.assertEqual(self.speak(gateway, other, "ada", "bob", "cy"), [402, 200, 200])
            self.assertIn("team's budget", self.error(gateway, other, 402, **{HEADER: "dee"}))
            report = gateway.monitor_page("/spend").json()
            for users in report["data"], report["teams"][0]["users"]:
                self.assertEqual({one["user"]: one["cost"] for one in users}, dict.fromkeys(("ada", "bob", "cy"), 0.498))
            self.assertEqual(gateway.metrics()['cortex_budget_used_ratio{scope="user",team="search"}'], 1)

    def test_the_limits_of_the_key_apply_and_other_keys_speak_for_nobody(self):
        secret, limited = self.front_end("--models=small"), self.front_end("--requests-per-minute=1", owner="bot")
        plain = self.create("eve")
        gateway = self.serve("--budget=0.1")
        self.assertEqual(self.speak(gateway, secret, "ada") + self.speak(gateway, "sk-unknown", "ada"), [403, 401])
        self.assertEqual(self.speak(gateway, limited, "x" * 257, "ada", "bob"), [400, 200, 429])
        self.assertEqual(self.speak(gateway, plain, "ada", "bob"), [200, 402])
        self.assertEqual(self.provider.request(0).values(HEADER), [])

    def test_a_request_for_nobody_is_refused(self):
        secret = self.front_end()
        gateway = self.serve("--trust-user-header", "--allow-anonymous")
        for headers in {}, {HEADER: ""}, signed_in("service"):
            self.assertIn(HEADER, self.error(gateway, secret, 403, **headers))
        self.assertEqual(self.provider.requests, [])
        self.assertTrue(self.openai(gateway, secret).models.list().data)

    def test_invented_names_spend_no_more_than_the_gateways_budget(self):
        secret = self.front_end()
        self.assertEqual(self.speak(self.serve("--budget=0.7"), secret, *"abcde"), [200, 200, 200, 402, 402])

    def test_its_list_has_the_models_of_everyone_whom_it_may_name_whoever_asks(self):
        self.keys("team", "ads", "--models=gpt-4.1")
        self.keys("team", "search", "--models=o3", "--tools=web")
        self.keys("user", "bob", "--team=search", "--models=gpt-4.1")
        self.keys("block", "eve")
        keys = [self.keys("create", "--user-header", HEADER, *options)
                for options in (["--owner=a"], ["--owner=b", "--team=ads"], ["--owner=c", "--models=o3"])]
        gateway = self.serve()
        for person in "bob", "eve", "new":
            self.assertEqual(
                [[model.id for model in self.openai(gateway, one).models.list(extra_headers={HEADER: person})] for one in keys],
                [["gpt-4.1", "o3", "agent/gpt-4.1", "agent/o3"], ["gpt-4.1"], ["o3", "agent/o3"]])

    def test_one_with_a_team_names_only_its_members_and_one_without_names_anyone(self):
        self.keys("team", "ads", "--models=gpt-4.1")
        self.keys("team", "search")
        self.keys("user", "recorded", "--team=search")
        ads, search, plain = self.front_end("--team=ads"), self.front_end("--team=search", owner="b"), self.front_end(owner="c")
        gateway = self.serve(*MESH)
        self.status(gateway, "", **signed_in("claimed", "search"))
        self.status(gateway, "", **signed_in("misspelt", "serach"))

        def statuses(body=PROMPT):
            return [self.speak(gateway, key, "recorded", "claimed", "misspelt", "new", body=body) for key in (ads, search, plain)]

        self.assertEqual(statuses(), [[403] * 4, [200, 200, 403, 403], [200, 200, 403, 403]])
        self.assertTrue(self.openai(gateway, plain).models.list().data)
        self.keys("team", "ads", "--default")
        eventually(lambda: self.speak(gateway, plain, "new") == [200], "the file is reloaded")
        self.assertEqual(statuses(), [[403, 403, 200, 200], [200, 200, 403, 403], [200] * 4])
        self.assertEqual(statuses(LARGE), [[403] * 4, [200, 200, 403, 403], [200, 200, 403, 403]])
        self.assertEqual(self.status(gateway, ads, **{HEADER: "recorded", "X-Team": "ads"}), 403)
        self.keys("block", "c")
        eventually(lambda: self.speak(gateway, plain, "recorded") == [403], "a block of its owner stops a front end")
