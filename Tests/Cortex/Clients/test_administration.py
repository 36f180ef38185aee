"""Changes of keys, warnings about budgets, and the export."""

import contextlib
import csv
import datetime
import http.client
import io
import json

import http_client
import shapes
from costs import PRICE, key
from test_errors import CHAT, PROMPT
from test_teams import TeamCase
from testbed import TIMEOUT, eventually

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


class Names(TeamCase):
    def test_unknown_users_and_models_get_a_warning(self):
        self.create("ada", "--models=gpt-4.1,gpt-41,own")
        for name in "Ada", "ad*", "*", "*@exmaple.com":
            self.keys("user", name, "--budget=1")
        catalog = self.directory / "catalog.json"
        catalog.write_text(json.dumps({"gpt-4.1": {"mode": "chat", "input_cost_per_token": 1e-6, "output_cost_per_token": 1e-6}}))
        upstreams = self.write("upstreams", [{"name": "a", "base_url": self.provider.url, "models": ["gpt-4*", "own", "gtp-5"]}])
        gateway = self.serve("--model-catalog", catalog, "--upstreams", upstreams,
                             prices=[PRICE | {"model": name} for name in ("own", "o33")])

        def warnings():
            return {line["message"].partition(" file")[0]: line["names"]
                    for line in map(json.loads, gateway.output.splitlines()) if "names" in line}

        eventually(lambda: len(warnings()) == 4, "all files are checked")
        self.assertEqual(warnings(), {"Users in the keys": "*@exmaple.com, Ada", "Models in the keys": "gpt-41",
                                      "Models in the prices": "o33", "Models in the upstreams": "gtp-5"})

    def test_a_price_needs_its_upstream_whichever_file_changes_first(self):
        self.create("ada")
        main, other = ({"name": name, "base_url": self.provider.url} for name in ("main", "other"))
        with self.assertRaisesRegex(AssertionError, '"upstream" must be one of main'):
            self.serve("--upstreams", self.write("upstreams", [main]), prices=[PRICE | {"upstream": "Main"}])
        gateway = self.serve("--upstreams", self.directory / "upstreams.json")
        for name, entries, outdated in (("prices", [PRICE | {"upstream": "other"}], 1), ("upstreams", [main, other], 0),
                                        ("upstreams", [main], 1)):
            self.write(name, entries)
            eventually(lambda wanted=outdated: gateway.metrics()['cortex_prices_outdated{source="file"}'] == wanted, name)

    def test_a_block_applies_with_a_byte_order_mark_and_a_space(self):
        file = {"users": {"ada ": {"blocked": True}}, "keys": [key("ada"), key("bob")]}
        (self.directory / "keys.json").write_text(json.dumps(file), encoding="utf-8-sig")
        gateway = self.serve()
        self.assertEqual([self.status(gateway, one) for one in ("ada", "bob")], [403, 200])
        self.assertEqual(self.keys("unblock", "ada"), "unblocked ada")
        for command in ("user", "ada "), ("team", " a"), ("create", "--owner=ada "), ("create", "--owner=*"):
            self.assertIn("was not changed", self.keys(*command, check=False))

    def test_a_block_by_a_pattern_is_not_lifted_by_a_name(self):
        self.create("ada@example.com")
        self.keys("block", "*@example.com")
        self.assertIn("blocked by the pattern *@example.com", self.keys("unblock", "ada@example.com", check=False))


class Browsers(TeamCase):
    def test_no_page_may_send_the_headers_of_a_proxy(self):
        self.create("ada")
        gateway = self.serve("--trust-user-header", "--team-header=X-Team")
        asked = {"Origin": "https://other.example", "Access-Control-Request-Headers": "*,x-api-key,X-Auth-Request-User, x-team"}
        response = http_client.request("OPTIONS", f"http://{gateway.address}{CHAT}", headers=asked)
        self.assertEqual(response.headers["access-control-allow-headers"], "authorization, x-api-key")

    def test_without_credentials_a_page_needs_an_allowed_origin_and_a_loopback_host(self):
        anonymous = self.start("--allow-anonymous", "--cors-origins=https://app.example")
        secret, keyed = self.create("ada"), self.serve()
        for gateway, headers, status in (
                (self.gateway, {"Host": "rebound.example"}, 403), (self.gateway, {"Origin": "http://127.0.0.1:1"}, 403),
                (anonymous, {"Host": "proxy.example"}, 200), (anonymous, {"Origin": "https://other.example"}, 403),
                (keyed, {"Host": "proxy.example", "Origin": "https://other.example", "X-Api-Key": secret}, 200),
                (anonymous, {"Origin": "https://app.example"}, 200)):
            response = http_client.request("POST", f"http://{gateway.address}{CHAT}", json.dumps(PROMPT).encode(), headers)
            self.assertEqual(response.status, status, headers)
        self.assertEqual(response.headers["access-control-allow-origin"], "https://app.example")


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
        serving, naming = (self.serve("--budget=0.498", *more, redis=redis) for more in ([], ["--metrics-user-names"]))
        self.chat(serving, secret)
        team = {'cortex_budget_used_ratio{name="Team search",scope="team",team="search"}': 0.25}
        for gateway, name in (serving, ""), (naming, 'name="ada",'):
            self.assertEqual({name: value for name, value in gateway.metrics().items() if "budget_used" in name},
                             team | {f'cortex_budget_used_ratio{{{name}scope="user",team="search"}}': 0.5})

    def test_remote_clients_get_only_probes_and_metrics_that_name_nobody(self):
        secret = self.create("ada@example.com", "--name=laptop", "--budget=9")
        for view, status in ([], 403), (["--operator-view=all"], 200), (["--operator-view=off"], 404):
            gateway = self.serve("--budget=9", *view)
            self.status(gateway, secret)

            def remote(path, gateway=gateway):
                # A service mesh forwards the requests of other Pods from this address.
                with contextlib.closing(http.client.HTTPConnection(
                        gateway.monitor, timeout=TIMEOUT, source_address=("127.0.0.6", 0))) as connection:
                    connection.request("GET", path)
                    return connection.getresponse().status

            self.assertEqual([remote(path) for path in ("/", "/spend", "/spend.csv", "/readyz", "/metrics")],
                             [status] * 3 + [200] * 2)
            self.assertIn('cortex_spend_total{model="gpt-4.1"}', gateway.metrics())
            self.assertNotRegex(gateway.monitor_page("/metrics").text, "ada@|laptop")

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
