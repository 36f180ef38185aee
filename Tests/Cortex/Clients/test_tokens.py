"""The gateway verifies JSON Web Tokens itself. AccountingTests has the cases that need a clock."""

import json
import subprocess
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa
from redis import StrictRedis
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

from issuer import AUDIENCE, Issuer
from raw import ConnectionLost
from servers import SERVER
from test_errors import CHAT, OPEN, PROMPT, STREAM
from test_users import ADA, HEADER, LARGE, UserCase
from testbed import TIMEOUT, eventually


class TokenCase(UserCase):
    def setUp(self):
        super().setUp()
        self.issuer = self.enterContext(Issuer())

    def plain(self, *options, claim="sub"):
        """Starts a gateway that admits everyone whom the issuer signs for."""
        self.keys("user", "*")
        return self.serve(*self.issuer.options, f"--jwt-user-claim={claim}", *options)


class Verification(TokenCase):
    def test_each_algorithm_works_and_a_weak_or_foreign_key_does_not(self):
        algorithms = "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"
        for algorithm in algorithms:
            self.issuer.add_key(algorithm, algorithm, alg=algorithm)
        self.issuer.add_key("weak", secret=rsa.generate_private_key(65537, 1024))
        self.issuer.add_key("for-encryption", use="enc")
        self.issuer.keys[:0] = [{"kty": "oct", "kid": "shared", "k": 43 * "A"}, {"kty": "future"}]
        gateway = self.plain()
        for name in algorithms:
            self.assertEqual(self.status(gateway, self.issuer.token(key=name)), 200, name)
        # The first key names no algorithm.
        self.assertEqual([self.status(gateway, self.issuer.token(algorithm=name)) for name in ("PS512", "RS256")], [200, 200])
        claims = jwt.decode(self.issuer.token(), options={"verify_signature": False})
        for token in (self.issuer.token(key="weak"), self.issuer.token(key="for-encryption"),
                      self.issuer.token(key="RS384", algorithm="RS256"), jwt.encode(claims, None, "none"),
                      jwt.encode(claims, bytes(32), "HS256", headers={"kid": "shared"}), "sk-unknown", ""):
            self.assertEqual(self.status(gateway, token), 401)

    def test_wrong_claims_are_refused_with_the_reason_and_no_token_is_logged_or_forwarded(self):
        gateway, now = self.plain(claim="email"), int(time.time())
        for claims, reason in (({"exp": now - 1}, "expired"), ({"nbf": now + 600}, "not valid yet"), ({"iss": "x"}, "issuer"),
                               ({"aud": "x"}, "audience"), ({"exp": None}, "no expiry"), ({"email": None}, "claim email"),
                               ({"email_verified": False}, "not verified")):
            self.assertIn(reason, self.error(gateway, self.issuer.token(**{"email": ADA, **claims}), 401))
        self.assertEqual(self.status(gateway, self.issuer.token(email=ADA, email_verified=True)), 200)
        gateway.wait_for_log(f'"user":"{ADA}"')
        self.assertNotIn("eyJ", gateway.output + str(self.provider.request().headers))

    def test_a_token_works_wherever_a_key_does(self):
        gateway, token = self.plain(), self.issuer.token()
        bearer = {"Authorization": f"Bearer {token}"}
        for headers, status in ((bearer, 200), ({"X_Api_Key": token}, 200), ({"Api_Key": token}, 200),
                                (bearer | {"X_Api_Key": token}, 200), (bearer | {"X_Api_Key": "unused"}, 200),
                                (bearer | {"X_Api_Key": self.issuer.token(jti="other")}, 200),
                                (bearer | {"X_Api_Key": self.issuer.token("bob")}, 401),
                                (bearer | {"X_Api_Key": self.issuer.token(aud="x")}, 401),
                                ({"X_Auth_Request_User": "ada"}, 401)):
            self.assertEqual(self.wire(gateway).post(CHAT, PROMPT, **headers).response()[0], status, headers)
        self.assertTrue(self.chat(gateway, token).choices)
        with connect(f"ws://{gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
                     subprotocols=["realtime", f"openai-insecure-api-key.{token}"]) as session:
            session.recv(TIMEOUT)
        self.assertEqual(self.wire(gateway).request("OPTIONS", CHAT, Origin="https://app.example").head(), 204)

    def test_a_rotation_needs_no_restart_and_known_keys_outlast_the_issuer(self):
        gateway = self.plain()
        old = self.issuer.token()
        self.assertEqual(self.status(gateway, old), 200)
        self.issuer.keys.clear()
        self.issuer.add_key("second")
        self.assertEqual([self.status(gateway, token) for token in (self.issuer.token(key="second"), old)], [200, 401])
        self.assertEqual({self.status(gateway, self.issuer.token(jti=str(number))) for number in range(20)}, {401})
        self.assertEqual(self.issuer.requests.count("/realm/keys?p=1"), 2)
        self.issuer.__exit__()
        self.assertEqual(self.status(gateway, self.issuer.token("bob", key="second")), 200)

    def test_keys_come_from_a_url_or_a_file_that_is_followed(self):
        file = self.directory / "set.json"
        file.write_text(json.dumps({"keys": self.issuer.keys}))
        token = self.issuer.token()
        gateways = [self.plain("--jwt-keys", location) for location in (f"{self.issuer.url}/keys?p=1", file)]
        self.assertEqual([self.status(gateway, token) for gateway in gateways], [200, 200])
        self.assertEqual(self.issuer.requests, ["/realm/keys?p=1"])
        file.write_text("{")
        eventually(lambda: gateways[1].metrics()["cortex_issuer_keys_outdated"] == 1, "the file is refused")
        self.assertEqual(self.status(gateways[1], token), 200)
        file.write_text('{"keys": []}')
        eventually(lambda: self.status(gateways[1], token) == 401, "the token ends with its key")

    def test_api_keys_work_while_the_issuer_has_never_responded_properly(self):
        self.keys("user", "ada")
        secret, options = self.create("ada"), (*self.issuer.options, "--jwt-user-claim=sub")
        token, self.issuer.name = self.issuer.token(), "https://other.example"
        gateway = self.serve(*options)
        self.assertEqual([self.status(gateway, one) for one in (token, secret)], [503, 200])
        self.assertIn("--jwt-issuer must be exactly the same", gateway.monitor_page("/").text)
        self.issuer.name = self.issuer.url
        eventually(lambda: self.status(gateway, token) == 200, "the keys are loaded")

    def test_incomplete_options_are_refused(self):
        issuer, audience = "--jwt-issuer=https://issuer.example", f"--jwt-audience={AUDIENCE}"
        self.keys("user", "*")
        claim, keys = "--jwt-user-claim=email", f"--api-keys-file={self.directory}/keys.json"
        for options, text in (([issuer, claim, keys], "jwt-audience"),
                              ([issuer, claim, keys, "--jwt-audience", ""], "jwt-audience"), ([audience], "jwt-issuer"),
                              ([issuer, audience, keys], "jwt-user-claim"), ([issuer, audience, claim], "keys user"),
                              (["--jwt-issuer=name", audience, claim, keys], "jwt-keys"),
                              ([issuer, "--jwt-issuer=https://b.example", audience, claim, keys], "more than once"),
                              ([issuer, audience, claim, keys, "--jwt-keys=/missing"], "/missing")):
            done = subprocess.run([SERVER, *options], env={"OPENAI_API_KEY": "x"}, capture_output=True, text=True,
                                  timeout=TIMEOUT)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(text, done.stdout + done.stderr)


class Teams(TokenCase):
    def setUp(self):
        super().setUp()
        self.keys("team", "sales", "--models=gpt-4.1")
        self.secret, self.chat_key = self.create(ADA), self.front_end("--budget=9")

    def start_with_teams(self, **more):
        return self.serve(*self.issuer.options, "--jwt-user-claim=sub", "--jwt-team-claim=groups", **more)

    def test_the_latest_token_names_the_team_on_every_replica_and_follows_the_file(self):
        redis = self.redis()
        first, second = (self.start_with_teams(redis=redis) for _ in range(2))
        token = self.issuer.token(ADA, groups=["sales", "everyone", "eng"])

        def statuses(body):
            return [self.status(first, token, body), self.status(second, self.secret, body),
                    *self.speak(second, self.chat_key, ADA, body=body)]

        self.assertEqual([statuses(PROMPT), statuses(LARGE)], [[200] * 3, [403] * 3])
        self.keys("team", "eng")
        eventually(lambda: statuses(LARGE) == [200] * 3, "the alphabetically first team counts")
        self.keys("team", "sales", "--default")
        self.keys("user", "cy")
        eventually(lambda: self.status(first, self.issuer.token("cy")) == 200, "the default team counts")
        for groups in ["everyone"], 7, None:
            self.assertIn("not admitted bob", self.error(first, self.issuer.token("bob", groups=groups), 403))

    def test_a_refused_token_takes_a_team_away_and_leaves_the_default_team(self):
        self.keys("team", "open", "--default")
        gateway = self.start_with_teams()
        self.assertEqual([self.status(gateway, self.issuer.token(ADA, groups="sales")),
                          self.status(gateway, self.secret, LARGE)], [200, 403])
        self.assertEqual(self.status(gateway, self.issuer.token(ADA, groups=["Everyone"])), 403)
        self.assertEqual([self.status(gateway, self.secret, LARGE), *self.speak(gateway, self.chat_key, ADA, body=LARGE)],
                         [200, 200])

    def test_a_name_that_only_equals_another_in_unicode_is_refused(self):
        self.keys("team", "sales", "--default")
        self.keys("user", "*")
        gateway = self.start_with_teams()
        for name, other in ("Kim", "\u212aim"), ("jos\u00e9", "jose\u0301"):
            self.assertEqual(self.status(gateway, self.issuer.token(name)), 200)
            self.assertIn("normal form C", self.error(gateway, self.issuer.token(other), 403))

    def test_an_unblocked_outsider_stays_out_and_a_deleted_record_ends_a_stream(self):
        self.keys("team", "sales", "--default")
        self.keys("user", "cy", "--budget=9")
        for command in "block", "unblock":
            for name in "cy", " eve ":
                self.keys(command, name)
        gateway = self.start_with_teams()
        self.assertEqual([self.status(gateway, self.issuer.token(name)) for name in ("cy", "eve")], [200, 403])
        self.provider.script_model("gpt-4.1", [OPEN, self.gate()])
        stream = self.wire(gateway).post(CHAT, STREAM, X_Api_Key=self.issuer.token("cy"))
        self.assertEqual(stream.head(), 200)
        self.keys("user", "cy", "--delete")
        self.assertRaises(ConnectionLost, stream.body)

    def test_people_and_pods_sign_in_with_their_own_issuers(self):
        self.keys("team", "open")
        self.keys("user", "*@example.com", "--team=open")
        cluster = self.enterContext(Issuer())
        entry = {"issuer": cluster.name, "audiences": ["gateway", AUDIENCE], "user_claim": "sub", "user_prefix": "pod:",
                 "team_claim": "kubernetes.io.namespace", "teams": ["sales"]}
        gateway = self.start_with_teams(JWT_ISSUERS=str(self.write("issuers", [entry])))

        def pod(name, namespace):
            return cluster.token(name, aud="gateway", **{"kubernetes.io": {"namespace": namespace}})

        self.assertEqual(self.spend(gateway, self.issuer.token(ADA))["user"], ADA)
        self.assertEqual(self.spend(gateway, pod(ADA, "sales"))["user"], f"pod:{ADA}")
        self.assertEqual([self.status(gateway, one, LARGE) for one in (self.issuer.token(ADA), pod("a", "sales"))], [200, 403])
        for token, status in ((pod(ADA, "open"), 403), (self.issuer.token("pod:a", groups="sales"), 401),
                              (cluster.token(ADA, iss=self.issuer.name), 401)):
            self.assertEqual(self.status(gateway, token), status)
        with self.assertRaisesRegex(AssertionError, "the team slaes, which the keys file lacks"):
            self.start_with_teams(JWT_ISSUERS=str(self.write("issuers", [entry | {"teams": ["slaes"]}])))

    def test_an_older_token_does_not_restore_a_team_and_a_replica_restores_what_redis_has_lost(self):
        self.keys("team", "open", "--default")
        redis, now = self.redis(), int(time.time())
        gateway = self.start_with_teams(redis=redis)
        for age, team in (10, "sales"), (60, "open"):
            self.assertEqual(self.status(gateway, self.issuer.token(ADA, groups=team, iat=now - age)), 200)
        self.assertEqual(self.status(gateway, self.secret, LARGE), 403)
        client = self.enterContext(StrictRedis.from_url(f"redis://{redis.address}"))
        client.flushall()

        def is_restored():
            self.assertEqual(self.status(gateway, self.secret, LARGE), 403)
            return client.keys("cortex:{owners}:*")
        eventually(is_restored, "the team is written again")
        self.assertEqual(self.status(self.start_with_teams(redis=redis), self.secret, LARGE), 403)

    def test_an_address_names_one_person_in_any_case(self):
        self.keys("team", "open", "--default")
        self.keys("user", "Cy@Example.com", "--team=sales")
        secret, gateway = self.create("CY@example.com"), self.start_with_teams()
        self.assertEqual([self.status(gateway, one, LARGE) for one in (secret, self.issuer.token("cy@Example.COM"))]
                         + self.speak(gateway, self.chat_key, "cy@example.com", "cY@example.com", body=LARGE), [403] * 4)

    def test_a_key_works_only_beside_a_token_of_its_owner(self):
        gateway = self.start_with_teams()
        self.assertEqual([self.status(gateway, self.secret, Authorization=f"Bearer {self.issuer.token(name, groups='sales')}")
                          for name in (ADA, "bob")], [200, 403])

    def test_a_block_closes_every_way_in_and_ends_streams_and_sessions(self):
        gateway, token = self.start_with_teams(), self.issuer.token(ADA, groups="sales")
        ways = (token, {}), (self.secret, {}), (self.chat_key, {HEADER: ADA})
        self.keys("team", "sales", "--remove=models")
        eventually(lambda: self.status(gateway, token, LARGE) == 200, "the file is reloaded")
        session = self.enterContext(connect(f"ws://{gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
                                            additional_headers={"X-Api-Key": token}))
        session.recv(TIMEOUT)
        self.provider.script_model("gpt-4.1", [OPEN, self.gate()])
        streams = [self.wire(gateway).post(CHAT, STREAM, X_Api_Key=one, **headers) for one, headers in ways]
        self.assertEqual([stream.head() for stream in streams], [200] * 3)
        self.provider.reset()
        self.provider.script_model("o3", [self.gate()])
        waiting = self.wire(gateway).post(CHAT, {**PROMPT, "model": "o3"}, X_Api_Key=token)
        request = self.provider.request()
        self.keys("block", ADA.title())
        self.assertIn("blocked", self.assert_error(waiting, 403)["message"])
        self.assertTrue(request.disconnected.wait(TIMEOUT))
        for stream in streams:
            self.assertRaises(ConnectionLost, stream.body)
        self.assertIn("blocked", json.loads(session.recv(TIMEOUT))["error"]["message"])
        self.assertRaises(ConnectionClosed, session.recv, TIMEOUT)
        for one, headers in ways:
            self.assertIn("blocked", self.error(gateway, one, 403, **headers))
        gateway.wait_for_log(f'"reason":"The operator has blocked {ADA}."')
        self.keys("unblock", ADA)
        eventually(lambda: [self.status(gateway, one, LARGE, **headers) for one, headers in ways] == [200] * 3, "she is back")
