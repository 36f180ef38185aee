"""People make their own API keys. AccountingTests has the generated histories and the cases that need a clock."""

import concurrent.futures
import hashlib
import json
import shutil
import subprocess
import time

from redis import StrictRedis

from fault_proxy import FaultProxy
from issuer import AUDIENCE, Issuer
from local_process import Process
from raw import ConnectionLost, Wire
from redis_topologies import Cluster, Failover, Server, replicated
from servers import SERVER
from test_errors import CHAT, OPEN, PROMPT, STREAM
from test_users import LARGE, UserCase
from testbed import PROGRAMS, eventually, free_port

INVENTED = "sk-cortex-" + 32 * "0"


class PersonalKeyCase(UserCase):
    def setUp(self):
        super().setUp()
        self.issuer = self.enterContext(Issuer())
        self.keys("team", "eng", "--personal-keys", "--models=gpt-4.1")
        self.ada, self.bob = (self.issuer.token(name, groups=["eng"]) for name in ("ada", "bob"))

    def replica(self, *options, **more):
        return self.serve(*self.issuer.options, "--jwt-user-claim=sub", "--jwt-team-claim=groups", *options, **more)

    @staticmethod
    def call(gateway, credential, method="GET", path="", body=None, **headers):
        with Wire(gateway.address) as wire:
            status, text = wire.request(method, f"/v1/keys{path}", b"" if body is None else json.dumps(body).encode(),
                                        Authorization=f"Bearer {credential}", **headers).response()
        return status, json.loads(text)

    def make(self, gateway, name="laptop", token=None):
        status, key = self.call(gateway, token or self.ada, "POST", body={"name": name})
        self.assertEqual(status, 200, key)
        return key["key"]

    def revoke(self, gateway, name="laptop"):
        return self.call(gateway, self.ada, "DELETE", f"/{name}")[0]

    def open_stream(self, gateway, secret):
        self.provider.enqueue([OPEN, self.gate()])
        stream = self.wire(gateway).post(CHAT, STREAM, X_Api_Key=secret)
        self.assertEqual(stream.head(), 200)
        return stream

    def expect(self, gateway, secret, status):
        eventually(lambda: self.status(gateway, secret) == status, f"the key gets status {status}")


class OneGateway(PersonalKeyCase):
    def personal(self, gateway, *arguments, token=None, check=True):
        done = subprocess.run([SERVER, "keys", "personal", *arguments], text=True, capture_output=True,
                              env={"CORTEX_URL": gateway.url, "CORTEX_TOKEN": token or self.ada})
        self.assertEqual(done.returncode == 0, check, done.stderr)
        return done.stdout.strip() if check else done.stderr

    def test_the_openai_sdk_uses_a_key_of_the_command_and_it_shares_the_owners_limits(self):
        self.keys("team", "eng", "--user-budget=0.7")
        gateway = self.replica()
        secret = self.personal(gateway, "create", "--name=laptop")
        self.assertEqual(self.status(gateway, secret, LARGE), 403)
        self.assertTrue(self.chat(gateway, secret).choices)
        self.assertTrue(list(self.chat(gateway, secret, stream=True)))
        self.assertEqual([self.status(gateway, one) for one in (self.ada, self.ada, secret)], [200, 402, 402])
        self.assertRegex(self.personal(gateway, "list"), r"\n[0-9a-f]{12} +laptop ")
        key, = self.call(gateway, self.ada)[1]["data"]
        self.assertEqual(key["expires_at"] - key["created_at"], 30 * 86400)
        self.assertNotIn(secret, json.dumps(key) + gateway.output + (gateway.directory / "state").read_text())
        self.assertNotIn("laptop", self.personal(gateway, "list", token=self.bob))
        self.assertIn("404", self.personal(gateway, "revoke", key["id"], token=self.bob, check=False))
        self.assertEqual(self.personal(gateway, "revoke", secret), "revoked laptop")
        self.assertEqual(self.status(gateway, secret), 401)

    def test_only_a_token_manages_keys_and_a_bad_request_makes_none(self):
        of_file = self.create("ada", "--name=ci")
        gateway = self.replica()
        secret = self.make(gateway)
        for key in secret, of_file:
            for method, path in ("POST", ""), ("GET", ""), ("DELETE", "/laptop"):
                self.assertEqual(self.call(gateway, key, method, path)[0], 403)
        for body, status in (({"name": "laptop"}, 409), ({"name": "ci"}, 409), ({"name": "a/b"}, 400), ({"name": ""}, 400),
                             ({"name": 1}, 400), ({"name": 65 * "a"}, 400), ({"budget": 5}, 400), ([], 400),
                             ({"name": secret}, 400), ({"name": ".."}, 400), ({"name": "0123456789ab"}, 400)):
            self.assertEqual(self.call(gateway, self.ada, "POST", body=body)[0], status, body)
        self.assertEqual(len(self.call(gateway, self.ada)[1]["data"]), 1)
        self.assertEqual(self.provider.requests, [])
        self.assertIn("--state-file", str(self.call(self.replica(STATE_FILE="none"), self.ada, "POST")))

    def test_a_block_the_team_and_the_newest_token_each_end_a_key_and_its_stream(self):
        self.keys("team", "guests", "--default", "--personal-keys")
        gateway = self.replica()
        secret = self.make(gateway)
        for end, resume in ((("block", "ada"), ("unblock", "ada")),
                            (("team", "eng", "--no-personal-keys"), ("team", "eng", "--personal-keys"))):
            stream = self.open_stream(gateway, secret)
            self.keys(*end)
            self.assertRaises(ConnectionLost, stream.body)
            self.assertEqual(self.status(gateway, secret), 403)
            self.keys(*resume)
            self.expect(gateway, secret, 200)
        stream = self.open_stream(gateway, secret)
        self.assertEqual(self.status(gateway, self.issuer.token("ada", groups=[])), 403)
        self.assertRaises(ConnectionLost, stream.body)
        self.assertIn("not admitted", self.error(gateway, secret, 403))

    def test_a_secret_in_place_of_an_id_revokes_its_key_and_is_not_logged(self):
        of_file = self.create("ada", "--name=ci")
        gateway = self.replica()
        secret, kept = self.make(gateway), self.make(gateway, "kept")
        self.assertEqual([self.revoke(gateway, one) for one in (secret, of_file, "ci", self.bob)], [200, 403, 403, 404])
        self.assertEqual([self.call(gateway, self.ada, path=f"{start}/{kept}")[0] for start in ("", "s")], [405, 404])
        self.assertEqual([self.status(gateway, one) for one in (secret, kept)], [401, 200])
        gateway.wait_for_log("GET keyss/")
        for credential in secret, kept, of_file, self.bob[:60]:
            self.assertNotIn(credential, gateway.output)
        self.assertIn("kept", self.personal(gateway, "list", token=self.ada + "\n"))
        self.assertIn("CORTEX_TOKEN", self.personal(gateway, "list", token=f"Bearer {self.ada}", check=False))

    def test_a_key_loses_a_team_that_its_issuer_may_no_longer_name(self):
        partner, state = self.enterContext(Issuer()), f"--state-file={self.directory / 'state'}"
        self.keys("team", "sales")
        entry = {"issuer": partner.name, "audiences": [AUDIENCE], "user_claim": "sub", "user_prefix": "partner:"}
        secret = None
        for teams, status in (["eng"], 200), (["sales"], 403), (None, 403), (["eng", "sales"], 200):
            rules = {"team_claim": "groups", "teams": teams} if teams else {}
            gateway = self.replica(state, JWT_ISSUERS=str(self.write("issuers", [entry | rules])))
            secret = secret or self.make(gateway, token=partner.token("ada", groups=["eng"]))
            self.assertEqual(self.status(gateway, secret), status, rules)
            gateway.kill()

    def test_the_commands_trust_neither_a_state_file_that_is_left_over_nor_a_copy_of_the_keys_file(self):
        state, copy = f"--state-file={self.directory / 'keys.json.state'}", self.directory / "copy.json"
        gateway = self.replica(state)
        secret = self.make(gateway)
        self.assertRegex(self.keys("list"), "ada +laptop")
        shutil.copy(self.directory / "keys.json", copy)
        self.assertIn("not confirmed", self.keys("revoke", secret, state, f"--api-keys-file={copy}", check=False))
        self.assertEqual(self.status(gateway, secret), 200)
        gateway.kill()
        self.assertIn("no gateway is using", self.keys("revoke", "ada", check=False))

    def test_a_store_that_is_named_must_be_reached_even_if_no_team_has_personal_keys(self):
        file = f"--api-keys-file={self.directory / 'plain.json'}"
        self.create("ada", file)
        self.assertIn("cannot be reached", self.keys("revoke", "ada", file, "--state-file=missing", check=False))

    def test_keys_and_revocations_outlast_a_crash_and_an_administrator_reaches_them(self):
        gateway = self.replica()
        state = f"--state-file={gateway.directory / 'state'}"
        kept, own, running, stopped = (self.make(gateway, name) for name in ("kept", "laptop", "running", "stopped"))
        self.assertIn("cannot be reached", self.keys("list", check=False))
        self.assertRegex(self.keys("list", state), "ada +running")
        stream = self.open_stream(gateway, running)
        self.assertEqual(self.keys("revoke", "ada/running", state), "revoked ada/running")
        self.assertRaises(ConnectionLost, stream.body)
        removals = eventually(lambda: gateway.log("A personal key is no longer in the store"), "the removal is logged")
        self.assertEqual([line["key"] for line in removals], ["running"])
        self.assertEqual(self.revoke(gateway), 200)
        gateway.kill()
        self.keys("revoke", stopped, state)
        self.assertNotRegex(self.keys("list", state), "laptop|running|stopped")
        gateway = self.replica(state)
        self.assertEqual([self.status(gateway, one) for one in (kept, own, running, stopped)], [200, 401, 401, 401])


class Replicas(PersonalKeyCase):
    def test_a_key_works_everywhere_at_once_and_a_revocation_ends_it_within_five_seconds(self):
        redis = self.redis()
        route = self.enterContext(FaultProxy(lambda _: redis.port))
        first, second, cut_off = self.replica(redis=redis), self.replica(redis=redis), self.replica(redis=route)
        secret = self.make(first)
        streams = [self.open_stream(gateway, secret) for gateway in (first, second, cut_off)]
        self.assertNotIn(secret, str(redis("HGETALL", "cortex:personal-keys")))
        route.partition()
        self.assertEqual(self.revoke(first), 200)
        revoked = time.monotonic()
        self.assertEqual(self.status(first, secret), 401)
        for stream in streams:
            self.assertRaises(ConnectionLost, stream.body)
        self.assertLess(time.monotonic() - revoked, 5)
        self.assertEqual([self.status(gateway, secret) for gateway in (second, cut_off)], [401, 503])
        route.heal()
        self.expect(cut_off, secret, 401)

    def test_while_redis_is_down_an_unknown_key_gets_503_and_the_keys_of_the_file_work(self):
        redis, of_file = self.redis(), self.create("ada", "--team=eng")
        gateway, address = self.replica(redis=redis), f"--redis-address={redis.address}"
        secret = self.make(gateway)
        self.assertEqual(self.status(gateway, INVENTED), 401)
        redis.kill()
        self.assertEqual([self.status(gateway, one) for one in (INVENTED, of_file)], [503, 200])
        self.assertEqual([self.call(gateway, self.ada, "POST")[0], self.revoke(gateway)], [503, 503])
        for command in ("list",), ("revoke", secret), ("revoke", "ada"):
            self.assertIn("cannot be reached", self.keys(*command, address, check=False))
        self.expect(gateway, of_file, 503)
        redis.start()
        self.expect(gateway, secret, 200)
        self.assertEqual(self.status(gateway, of_file), 401)
        self.make(gateway, "ada", token=self.bob)
        self.assertEqual(self.keys("revoke", "ada", address), "revoked ada/laptop")
        self.expect(gateway, secret, 401)
        self.assertRegex(self.keys("list", address), "bob +ada")

    def test_a_waiting_request_gets_503_when_redis_is_lost(self):
        redis = self.redis()
        gateway = self.replica(redis=redis)
        secret = self.make(gateway)
        self.provider.enqueue([self.gate()])
        waiting = self.wire(gateway).post(CHAT, PROMPT, X_Api_Key=secret)
        self.provider.request()
        redis.kill()
        self.assertIn("cannot be checked", self.assert_error(waiting, 503)["message"])
        line, = eventually(lambda: [line for line in gateway.log("request") if line["endpoint"] == "chat"], "it is logged")
        self.assertEqual((line["status"], line.get("left")), ("503", None))

    def test_a_newer_token_ends_a_stream_on_another_replica_and_holds_when_redis_is_set_back(self):
        self.keys("team", "sales")
        redis, now = self.redis(), int(time.time())
        first, second = self.replica(redis=redis), self.replica(redis=redis)
        secret = self.make(first, token=self.issuer.token("ada", groups=["eng"], iat=now - 60))
        stream = self.open_stream(second, secret)
        client = self.enterContext(StrictRedis.from_url(f"redis://{redis.address}"))
        saved = {name: client.dump(name) for name in client.keys("cortex:{owners}:*")}
        self.assertTrue(saved)
        self.assertEqual(self.status(first, self.issuer.token("ada", groups=["sales"], iat=now)), 200)
        self.assertRaises(ConnectionLost, stream.body)
        for name, value in saved.items():
            client.restore(name, 0, value, replace=True)

        def is_restored():
            self.assertEqual(self.status(first, secret), 403)
            return any(client.dump(name) != value for name, value in saved.items())
        eventually(is_restored, "the team is written again")
        self.assertEqual(self.status(self.replica(redis=redis), secret), 403)

    def test_the_commands_know_an_owner_and_a_team_that_only_a_token_has_named(self):
        redis = self.redis()
        for options, store in (({"redis": redis}, f"--redis-address={redis.address}"), ({}, None)):
            self.keys("team", "eng", "--personal-key-days=365")
            gateway = self.replica(**options)
            store = store or f"--state-file={gateway.directory / 'state'}"
            created = self.call(gateway, self.ada, "POST")[1]["created_at"]
            self.keys("team", "eng", "--personal-key-days=7")
            self.assertIn(time.strftime("%FT%TZ", time.gmtime(created + 7 * 86400)), self.keys("list", store))
            for name, option, warning in (("ada", store, "^$"), ("adda", store, "no record and no key;"),
                                          ("ada", "--state-file=missing", "personal keys were not checked")):
                done = subprocess.run([SERVER, "keys", "block", name, option], cwd=self.directory, text=True,
                                      capture_output=True, check=True)
                self.assertRegex(done.stderr, warning)
                self.keys("unblock", name)

    def test_a_full_store_is_read_and_a_name_revokes_each_key_that_has_it(self):
        redis, now = self.redis(), int(time.time())
        secrets = [f"sk-cortex-{number:032}" for number in range(20_000)]
        redis.client.hset("cortex:personal-keys", mapping={
            hashlib.sha256(secret.encode()).hexdigest(): json.dumps({
                "owner": "ada" if number < 2 else f"user-{number}", "name": "laptop", "user_prefix": "", "created_at": now,
                "expires_at": now + 3600}) for number, secret in enumerate(secrets)} | {"revision": "1:a"})
        gateway = self.replica(redis=redis)
        self.assertEqual(self.status(gateway, self.ada), 200)
        self.expect(gateway, secrets[1], 200)
        self.assertIn("limit of 20000", str(self.call(gateway, self.bob, "POST")))
        self.assertEqual([self.revoke(gateway), *(self.status(gateway, one) for one in secrets[:2])], [200, 401, 401])
        self.make(gateway, token=self.bob)

    def test_simultaneous_requests_make_ten_keys_and_attempts_are_limited(self):
        redis = self.redis()
        gateways = [self.replica(redis=redis) for _ in range(2)]
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            statuses = list(pool.map(lambda gateway: self.call(gateway, self.ada, "POST")[0], 20 * gateways))
            self.assertEqual([statuses.count(status) for status in (200, 409, 429)], [10, 20, 10])
            for request, status in (("GET", ""), 200), (("DELETE", "/unknown"), 404):
                statuses = pool.map(lambda gateway, one=request: self.call(gateway, self.ada, *one)[0], 20 * gateways)
                self.assertEqual(sorted(statuses), 30 * [status] + 10 * [429])
        self.make(gateways[0], token=self.bob)

    def test_invented_keys_cost_redis_at_most_ten_reads_a_second(self):
        redis = self.redis()
        gateway = self.replica(redis=redis)
        secret = self.make(gateway)

        def flood(client):
            with Wire(gateway.address) as wire:
                return {wire.request("GET", "/v1/spend", X_Api_Key=f"sk-cortex-{client:016}{number:016}").response()[0]
                        for number in range(20)}

        before, start = redis.calls("evalsha"), time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            floods = pool.map(flood, range(100))
            self.assertEqual(self.wire(gateway).post(CHAT, PROMPT, X_Api_Key=secret).response()[0], 200)
            self.assertEqual(set().union(*floods), {401})
        # Two further scripts a second watch Redis, and a few serve the valid request.
        self.assertLess(redis.calls("evalsha") - before, 12 * (time.monotonic() - start) + 10)


class Replication(PersonalKeyCase):
    def test_a_revocation_is_confirmed_only_once_each_replica_of_redis_has_it(self):
        primary, (_, slow) = self.enterContext(replicated(2))
        gateway = self.replica(redis=primary)
        secret, other = self.make(gateway), self.make(gateway, "other")
        self.make(gateway, "third")
        slow.freeze()
        self.assertEqual([self.revoke(gateway), self.revoke(gateway), self.status(gateway, secret)], [503, 503, 401])
        command = "revoke", other, f"--redis-address={primary.address}"
        for _ in range(2):
            self.assertIn("not confirmed", self.keys(*command, check=False))
        slow.resume()
        self.assertIn("All earlier revocations are confirmed", self.keys(*command, check=False))
        self.assertEqual([self.revoke(gateway), self.revoke(gateway, "third")], [404, 200])
        self.assertNotIn("third", str(slow("HGETALL", "cortex:personal-keys")))

    def test_a_redis_that_is_set_back_revives_no_key(self):
        redis = self.enterContext(Failover())
        first, second = self.replica(redis=redis), self.replica(redis=redis)
        secret, kept = self.make(first), self.make(first, "kept")
        self.assertEqual(self.status(second, secret), 200)
        redis.primary.wait_for_replicas(1)
        redis.replica("REPLICAOF", "NO", "ONE")
        eventually(lambda: not redis.primary("ROLE")[2], "the replica has left")
        self.assertEqual(self.revoke(first), 200)
        self.expect(second, secret, 401)
        first.kill()
        redis.fail_over("killed")
        eventually(lambda: "laptop" not in str(redis.primary("HGETALL", "cortex:personal-keys")), "the key is removed again")
        self.assertEqual([self.status(second, one) for one in (secret, kept)], [401, 200])

    def test_through_the_proxy_of_a_cluster(self):
        cluster = self.enterContext(Cluster(replicated=True))
        address = f"127.0.0.1:{free_port()}"
        self.enterContext(Process(PROGRAMS / "redis-proxy", "--address", address, "--monitor-address", "127.0.0.1:0",
                                  "--remote-address", cluster.primaries[0].address))
        gateway = self.replica("--redis-address", address)
        secret = self.make(gateway)
        self.assertEqual([self.status(gateway, secret), self.revoke(gateway), self.status(gateway, secret)], [200, 200, 401])

    def test_a_user_who_may_not_see_the_replicas_confirms_nothing(self):
        redis = self.enterContext(Server("--user", "default", "on", "nopass", "~*", "+@all", "-info"))
        gateway = self.replica(redis=redis)
        secret = self.make(gateway)
        self.assertEqual([self.revoke(gateway), self.status(gateway, secret)], [503, 401])
        gateway.wait_for_log("+info")
