"""The keys command, revocation, team budgets, agents' budgets and the access log."""

import concurrent.futures
import json
import subprocess

import openai
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

import shapes
from costs import PRICE, CostCase, key
from raw import ConnectionLost
from servers import SERVER, Gateway
from test_errors import CHAT, OPEN, PROMPT, STREAM
from testbed import TIMEOUT, eventually


class TeamCase(CostCase):
    def keys(self, *arguments, check=True):
        done = subprocess.run([SERVER, "keys", *arguments], cwd=self.directory, text=True, capture_output=True)
        self.assertEqual(done.returncode == 0, check, done.stderr)
        return done.stdout.strip() if check else done.stderr

    def create(self, owner, *options):
        return self.keys("create", "--owner", owner, "--tools=web", *options)

    def serve(self, *options, prices=(PRICE,), **more):
        gateway = Gateway(self.provider, "--prices", self.write("prices", prices),
                          "--api-keys-file", self.directory / "keys.json", "--agent-models=*", *options, **more)
        self.addCleanup(gateway.stop)
        return gateway

    def status(self, gateway, secret, body=PROMPT, **headers):
        return self.wire(gateway).post(CHAT, body, X_Api_Key=secret, **headers).response()[0]


class Keys(TeamCase):
    def test_concurrent_commands_lose_no_key_and_invalid_ones_change_nothing(self):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            secrets = list(pool.map(lambda owner: self.create(owner, "--name", "ci"), "abcdefgh"))
        file = self.directory / "keys.json"
        file.chmod(0o640)
        before = file.read_text()
        self.assertIn("2027-01-31", self.keys("create", "--owner=x", "--expires=soon", check=False))
        self.assertIn("8 keys match", self.keys("revoke", "ci", check=False))
        self.assertEqual(file.read_text(), before)
        self.assertNotIn("sk-cortex", before + self.keys("list"))
        self.keys("revoke", "a/ci")
        self.keys("revoke", next(line.split()[0] for line in self.keys("list").splitlines() if " b " in line))
        self.assertEqual(file.stat().st_mode & 0o777, 0o640)
        gateway = self.serve()
        self.assertEqual([self.status(gateway, secret) for secret in secrets], [401] * 2 + [200] * 6)

    def test_revoking_a_key_ends_its_sessions_and_streams(self):
        secret, other = self.create("ada", "--name", "lost"), self.create("ada")
        gateway = self.serve()
        revoked, kept = (self.enterContext(connect(
            f"ws://{gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
            additional_headers={"X-Api-Key": one})) for one in (secret, other))
        revoked.recv(TIMEOUT)
        self.provider.script_model("gpt-4.1", [OPEN, self.gate()])
        stream = self.wire(gateway).post(CHAT, STREAM, X_Api_Key=secret)
        stream.head()
        self.keys("revoke", "lost")
        self.assertEqual(json.loads(revoked.recv(TIMEOUT))["error"]["code"], "invalid_api_key")
        self.assertRaises(ConnectionClosed, revoked.recv, TIMEOUT)
        self.assertRaises(ConnectionLost, stream.body)
        self.assertTrue(self.provider.request(2).disconnected.wait(TIMEOUT))
        self.assertTrue(kept.ping().wait(TIMEOUT))

    def test_a_revocation_counts_although_the_same_edit_is_invalid(self):
        gateway = self.priced()
        self.write("keys", [key("bob", colour="red"), key("new")])
        eventually(lambda: "File is invalid" in gateway.output, "the file is rejected")
        self.assertEqual([self.status(gateway, one) for one in ("ada", "bob", "new")], [401, 200, 401])

    def test_replicas_share_the_requests_per_minute(self):
        secret, other, redis = self.create("ada", "--requests-per-minute=3"), self.create("ada"), self.redis()
        gateways = [self.serve(redis=redis) for _ in range(2)]
        self.assertEqual([self.status(one, secret) for one in gateways * 2], [200, 200, 200, 429])
        wire = self.wire(gateways[0]).post(CHAT, PROMPT, X_Api_Key=secret)
        self.assert_error(wire, 429, type="requests")
        self.assertIn(int(wire.headers["retry-after"]), range(2, 63))
        self.assertEqual(self.status(gateways[0], other), 200)

    def test_each_request_is_logged_once_without_its_content(self):
        self.keys("team", "search")
        secret = self.create("ada", "--name=laptop", "--team=search")
        gateway = self.serve()
        for one, stream in ((secret, False), (secret, True), ("sk-unknown", False)):
            messages = [{"role": "user", "content": "confidential"}]
            self.status(gateway, one, {**PROMPT, "messages": messages, "stream": stream})
        eventually(lambda: gateway.output.count('"message":"request"') == 3, "all are logged")
        lines = [line for line in map(json.loads, gateway.output.splitlines()) if line["message"] == "request"]
        names = ("status", "user", "key", "team", "model", "output_tokens", "cost")
        self.assertCountEqual([[line.get(name) for name in names] for line in lines], 2 * [
            ["200", "ada", "laptop", "search", "gpt-4.1", "23", "0.249"]] + [["401"] + 6 * [None]])
        self.assertNotRegex(gateway.output, "confidential|sk-")


class Budgets(TeamCase):
    def test_a_team_shares_a_budget_and_spend_is_broken_down(self):
        self.keys("team", "search", "--budget=0.6")
        self.keys("team", "ads")
        laptop, ci = (self.create("ada", "--team=search", "--name", name) for name in ("laptop", "ci"))
        bob, eve = self.create("bob", "--team=search", "--budget=9"), self.create("eve", "--team=ads")
        for redis in (None, self.redis()):
            gateway = self.serve(redis=redis)
            self.chat(gateway, laptop)
            self.chat(gateway, ci, extra_body={"user": "customer-7"})
            self.chat(gateway, bob)
            with self.assertRaisesRegex(openai.APIStatusError, "402.*team's budget of 0.6 USD"):
                self.chat(gateway, bob)
            self.chat(gateway, eve)
            spend = self.spend(gateway, ci)
            self.assertEqual((spend["cost"], spend["team_budget"]["spent"]), (0.498, 0.747))
            self.assertEqual({one["key"]: one["cost"] for one in spend["keys"]}, {"ci": 0.249, "laptop": 0.249})
            self.assertEqual([one["end_user"] for one in spend["end_users"]], ["customer-7"])
            teams = gateway.monitor_page("/spend").json()["teams"]
            self.assertEqual({one["team"]: one["cost"] for one in teams}, {"ads": 0.249, "search": 0.747})

    def test_concurrent_agents_and_requests_exceed_a_budget_by_at_most_one_round(self):
        # Each round uses 1,000 tokens, which cost 0.1, and asks for another.
        usage = {"prompt_tokens": 0, "completion_tokens": 1000, "total_tokens": 1000}
        self.keys("team", "others", "--default")
        self.keys("team", "t", "--budget=1.05")
        groups = [[self.create("ada", "--budget=1.05")], [self.create("eve", "--token-limit=10500")],
                  [self.create(owner, "--team=t") for owner in ("bob", "cy")]]
        prices, redis = [{**PRICE, "input": 0, "output": 100}], self.redis()
        for gateways in ([self.serve(prices=prices)], [self.serve(prices=prices, redis=redis) for _ in range(2)]):
            for secrets in groups:
                self.provider.reset()
                self.provider.script_model("gpt-4.1", shapes.chat(None, tools=[("nothing", "{}")], usage=usage))

                def run(index):
                    self.status(gateways[index % len(gateways)], secrets[index // 2 % len(secrets)],
                                {**PROMPT, "max_tokens": 1000}, Cortex_Mode=str(index % 3 != 2))

                with concurrent.futures.ThreadPoolExecutor(24) as pool:
                    list(pool.map(run, range(24)))
                self.assertIn(len(self.provider.requests), (10, 11))
                self.assertAlmostEqual(sum(self.spend(gateways[0], one)["cost"] for one in secrets),
                                       len(self.provider.requests) / 10)

    def test_a_reservation_covers_schemas_and_several_prompts(self):
        schema = {"type": "json_schema", "json_schema": {"schema": {"description": "7" * 24_000}}}
        for path, more in ((CHAT, {"response_format": schema}), ("/v1/completions", {"prompt": ["a"] * 60})):
            self.provider.reset()
            self.provider.script_model("gpt-4.1", [self.gate()])
            gateway, body = self.priced("--budget=10"), {**PROMPT, "max_tokens": 10, **more}
            self.assertEqual(self.status(gateway, "ada", {**body, "n": 128}), 403)
            for index in range(2):
                self.wire(gateway).post(path, body, X_Api_Key="ada")
                self.provider.request(index)
            self.assertEqual(self.status(gateway, "ada"), 429)

    def test_each_round_has_the_price_of_its_upstream(self):
        upstreams = self.write("upstreams", [{"name": name, "base_url": self.provider.url} for name in "ab"])
        gateway = self.priced("--upstreams", upstreams, prices=[
            PRICE, {**PRICE, "upstream": "b", "input": 0, "output": 1000}])
        self.provider.enqueue(shapes.chat(None, tools=[("nothing", "{}")]), shapes.error(503))
        self.chat(gateway, extra_headers={"Cortex-Mode": "true"})
        self.assertEqual(self.spend(gateway)["cost"], 0.272)
