"""Changes of keys, warnings about budgets, and the export."""

import csv
import datetime
import io
import json

import http_client
import shapes
from costs import key
from test_teams import TeamCase
from testbed import eventually

HEADER = "X-OpenWebUI-User-Email"


class Commands(TeamCase):
    def test_mistakes_are_refused_and_change_nothing(self):
        self.keys("team", "search", "--budget=1")
        self.keys("team", "ads")
        self.create("bob", "--name=laptop", "--team=search")
        self.create("bob", "--name=ci")
        before = (self.directory / "keys.json").read_text()
        for command in ("create", "--owner=bob"), ("update", "bob/ci"):
            for option, hint in (("--name=laptop", "keys update"), ("--tools=gitlab", "github"),
                                 ("--expires=2020-01-01", "not passed"), ("--user-header=Authorization", "credential"),
                                 ("--remove=models", "are set")):
                self.assertIn(hint, self.keys(*command, option, check=False))
        for command in ("create", "--owner=cy"), ("user", "cy"):
            self.assertIn("or use ads, search", self.keys(*command, "--team=serach", check=False))
        self.assertIn("keys user", self.keys("create", "--owner=bob", "--team=ads", check=False))
        self.assertIn("2 keys match", self.keys("update", "bob", "--budget=1", check=False))
        self.assertEqual((self.directory / "keys.json").read_text(), before)
        self.write("keys", [key("eve", team="serach")])
        self.assertIn('"team" is not in "teams"', self.keys("list", check=False))
        self.write("keys", [key("chat", user_header=HEADER, user_budget=5)])
        self.assertIn("belongs to the key's team", self.keys("list", check=False))

    def test_keys_are_revoked_by_their_text_or_their_owner(self):
        leaked, kept = self.create("ada", "--name=a"), self.create("ada", "--name=b")
        left = [self.create("bob", "--name", name) for name in "ab"]
        self.assertEqual(self.keys("revoke", leaked), "revoked ada/a")
        self.assertEqual(self.keys("revoke", "bob"), "revoked bob/a\nrevoked bob/b")
        self.assertNotIn(leaked, self.keys("revoke", leaked, check=False))
        gateway = self.serve()
        self.assertEqual([self.status(gateway, secret) for secret in (leaked, *left, kept)], [401, 401, 401, 200])
        lines = eventually(lambda: gateway.log("request")[3:] and gateway.log("request"), "all are logged")
        self.assertIn((key(leaked)["sha256"][:12], "127.0.0.1"), [(line["key"], line["client"]) for line in lines])

    def test_an_update_keeps_the_spend(self):
        for owner, options in ("ada", ["--budget=0.4"]), ("chat", ["--user-header", HEADER]):
            secret = self.create(owner, *options)
            gateway = self.serve()
            self.assertEqual([self.status(gateway, secret, **{HEADER: "a"}) for _ in range(2)], [200, 200])
            self.assertEqual(self.keys("update", owner, "--budget=0.6", "--name=k", "--remove=tools"), f"updated {owner}/k")
            eventually(lambda: (self.spend(gateway, secret)["key_budget"] or {}).get("limit") == 0.6, "the file is reloaded")
            self.assertEqual([self.status(gateway, secret, **{HEADER: name}) for name in "bc"], [200, 402])
        self.assertNotIn("web", self.keys("list"))
        self.create("bob", "--name=new")
        self.assertIn("counts from now", self.keys("update", "bob/new", "--budget=1"))

    def test_a_user_of_the_mesh_is_kept_by_other_commands(self):
        self.keys("user", "grace", "--tools=web,github")
        self.create("ada")
        self.assertEqual(json.loads((self.directory / "keys.json").read_text())["users"], {"grace": {"tools": ["web", "github"]}})

    def test_a_lost_keys_file_is_reported(self):
        self.create("ada")
        gateway = self.serve()
        self.assertEqual(gateway.metrics()["cortex_keys_outdated"], 0)
        (self.directory / "keys.json").unlink()
        eventually(lambda: gateway.metrics()["cortex_keys_outdated"] == 1, "the metric says so")
        self.assertIn(b"earlier keys still work", gateway.monitor_page("/").body)


class Reports(TeamCase):
    def test_a_web_page_cannot_read_them_through_its_own_host_name(self):
        for path in "/", "/spend", "/spend.csv":
            statuses = [http_client.request("GET", f"http://{self.gateway.monitor}{path}", headers={"Host": host}).status
                        for host in ("localhost:8081", "[::1]", "rebound.example:8081")]
            self.assertEqual(statuses, [200, 200, 403], path)

    def test_metrics_have_the_used_part_of_each_budget(self):
        self.keys("team", "search", "--budget=0.996")
        secret = self.create("ada", "--team=search")
        self.create("bob")
        redis = self.redis()
        serving, idle = (self.serve("--budget=0.498", redis=redis) for _ in range(2))
        self.chat(serving, secret)
        self.assertEqual({name: value for name, value in idle.metrics().items() if "budget_used" in name}, {
            'cortex_budget_used_ratio{name="ada",scope="user",team="search"}': 0.5,
            'cortex_budget_used_ratio{name="Team search",scope="team",team="search"}': 0.25})

    def test_the_page_links_to_the_export_of_any_month(self):
        self.keys("team", "search")
        secret = self.create('a,"b"', "--team=search", "--name=ci")
        first = datetime.datetime.now(datetime.UTC).replace(day=1)
        month, previous = (f"{day:%Y-%m}" for day in (first, first - datetime.timedelta(1)))
        usage = {"prompt_tokens": 19, "completion_tokens": 23, "prompt_tokens_details": {"cached_tokens": 7}}
        for redis in None, self.redis():
            gateway = self.serve(redis=redis)
            self.provider.enqueue(shapes.chat(usage=usage))
            self.chat(gateway, secret, extra_body={"user": "=1+1"})

            def export(period):
                self.assertIn(f'href="spend.csv?period={period}"', gateway.monitor_page(f"/?period={period}").body.decode())
                return list(csv.DictReader(io.StringIO(gateway.monitor_page(f"/spend.csv?period={period}").body.decode())))

            self.assertEqual(export(month), [{
                "period": month, "team": "search", "user": 'a,"b"', "key": "ci", "end_user": "'=1+1", "model": "gpt-4.1",
                "upstream": "default", "requests": "1", "input_tokens": "19", "cached_input_tokens": "7",
                "output_tokens": "23", "cost": "0.249", "currency": "USD", "estimated_requests": "0"}])
            self.assertIn(f'href="?period={previous}"', gateway.monitor_page("/").body.decode())
            self.assertEqual(export(previous), [])
            self.assertEqual(gateway.monitor_page("/spend.csv?period=soon").status, 400)
