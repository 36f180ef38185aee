"""A provider's ID works for the user who received it, and for nobody else."""

import json

import http_client
import shapes
from costs import MESSAGES, CostCase, key
from provider import Provider
from servers import Gateway
from steps import RESET
from storage import Account
from test_errors import CHAT
from testbed import eventually

RESPONSES, ANTHROPIC = "/v1/responses", "/v1/messages"
INPUT = {"model": "gpt-4.1", "input": "Hi."}
KEYS = [key("ada"), key("bob"), key("chat", user_header="X-Person"), key("bot", user_header="X-Person")]
ADA, BOB = {"X_Api_Key": "ada"}, {"X_Api_Key": "bob"}


def places(name):
    """Returns a request for each place where an ID can appear, whichever kind of object it names."""
    def part(**fields):
        return [{"role": "user", "content": [fields]}]

    bodies = [
        {"previous_response_id": name}, {"Previous_Response_ID": name}, {"conversation": name}, {"conversation": {"id": name}},
        {"prompt": {"id": name}}, {"prompt_cache_options": {"comparison_response_id": name}},
        *({"input": [{"id": name, **more}]} for more in (
            {}, {"type": "item_reference"}, {"type": "reasoning", "summary": []}, {"type": "image_generation_call"},
            {"type": "reasoning", "summary": [], "encrypted_content": "x"}, {"role": "assistant", "content": "Hi."},
            {"type": "message", "role": "assistant", "content": []}, {"type": "web_search_call"})),
        {"input": [{"ID": name}]}, {"input": [{"type": "mcp_approval_response", "approval_request_id": name}]},
        {"input": part(type="input_file", file_id=name)}, {"input": part(type="input_image", file_id=name)},
        {"input": [{"type": "computer_call_output", "call_id": "c", "output": {"file_id": name}}]},
        *({"tools": [tool]} for tool in (
            {"type": "file_search", "vector_store_ids": [name]}, {"type": "shell", "environment": {"container_id": name}},
            {"type": "shell", "container": name}, {"type": "shell", "container": {"type": "auto", "file_ids": [name]}}))]
    posts = [(path, INPUT | body) for body in bodies
             for path in (RESPONSES, "/v1/responses/input_tokens", "/v1/responses/compact")]
    chat = {"model": "gpt-4.1", "max_tokens": 99}
    posts += [(CHAT, {**chat, "messages": part(type="file", file={"file_id": name})}),
              (CHAT, {**chat, "model": "agent/gpt-4.1", "messages": part(type="file", file={"file_id": name})}),
              (CHAT, {**chat, "messages": [{"role": "assistant", "audio": {"id": name}}]}),
              ("/v1/images/edits", {"model": "gpt-4.1", "images": [{"file_id": name}]}),
              (f"/v1/responses/{name}/cancel", b"")]
    for path in ANTHROPIC, "/v1/messages/count_tokens":
        posts += [(path, {**chat, "messages": part(type="document", source={"type": "file", "file_id": name})}),
                  (path, {**chat, "messages": MESSAGES, "container": {"id": name}})]
    paths = ("files/{}", "files/{}/content", "responses/{}", "responses/{}/input_items", "chat/completions/{}",
             "containers/{}/files/f")
    return [("POST", *post) for post in posts] + [
        (method, "/v1/" + path.format(name), b"") for path in paths for method in ("GET", "DELETE")]


class StorageCase(CostCase):
    def setUp(self):
        super().setUp()
        self.account = Account(self.provider)

    def gateway_with(self, *options, **more):
        return self.priced("--trust-user-header", *options, keys=KEYS, **more)

    def send(self, gateway, who, method, path, body=b""):
        wire = self.wire(gateway)
        status, text = wire.request(method, path, body, **who).response()
        wire.close()
        return status, text

    def respond(self, gateway, who, **more):
        status, text = self.send(gateway, who, "POST", RESPONSES, INPUT | more)
        self.assertEqual(status, 200, text)
        return json.loads(text.splitlines()[-2].removeprefix(b"data:"))["response"] if more.get("stream") else json.loads(text)

    def upload(self, gateway, user="ada"):
        return self.openai(gateway, user).files.create(file=("a.txt", b"Private."), purpose="user_data").id

    def read(self, gateway, who, name):
        return self.send(gateway, who, "GET", f"/v1/responses/{name}")[0]


class Owners(StorageCase):
    def test_another_user_gets_404_for_every_id_in_every_place_and_on_every_replica(self):
        redis = self.redis()
        for first, second in [self.gateway_with()] * 2, [self.gateway_with(redis=redis) for _ in range(2)]:
            self.account.ids.clear()
            self.respond(first, ADA, stream=True, tools=[{"type": "function", "name": "f"}])
            self.respond(first, ADA, tools=[{"type": "code_interpreter", "container": {"type": "auto"}}])
            self.upload(first)
            self.assertEqual(len(self.account.ids), 11)
            count = len(self.provider.requests)
            for name in self.account.ids:
                for request in places(name):
                    status, text = self.send(second, BOB, *request)
                    self.assertEqual((status, b"only for the user who received it" in text), (404, True), request)
            self.assertEqual(len(self.provider.requests), count)
            for name in list(self.account.ids):
                self.respond(second, ADA, input=[{"type": "item_reference", "id": name}])

    def test_the_owner_continues_reads_and_deletes_however_she_is_identified(self):
        gateway = self.gateway_with()
        response, file = self.respond(gateway, ADA)["id"], self.upload(gateway)
        for who in ADA, {"X_Auth_Request_User": "ada"}:
            self.respond(gateway, who, previous_response_id=response,
                         input=[{"role": "user", "content": [{"type": "input_file", "file_id": file}]}])
            for method, path in (("GET", f"files/{file}/content"), ("GET", f"responses/{response}/input_items?limit=5"),
                                 ("POST", f"responses/{response}/cancel"), ("DELETE", f"files/{file}")):
                self.assertEqual(self.send(gateway, who, method, f"/v1/{path}")[0], 200, path)

    def test_a_front_end_reaches_only_what_was_issued_through_it(self):
        gateway = self.gateway_with()
        chat, bot, other = ({"X_Api_Key": one, "X_Person": name}
                            for one, name in (("chat", "ada"), ("bot", "ada"), ("chat", "bob")))
        own, through = (self.respond(gateway, who)["id"] for who in (ADA, chat))
        self.assertEqual([[self.read(gateway, who, name) for who in (ADA, chat, bot, other)] for name in (own, through)],
                         [[200, 404, 404, 404], [200, 200, 404, 404]])

    def test_an_id_works_as_soon_as_a_stream_has_shown_it(self):
        redis, name = self.redis(), self.account.new("resp_")
        first, second = (self.gateway_with("--upstream-profile=openai", redis=redis) for _ in range(2))
        self.provider.enqueue(shapes.stream(shapes.event({"type": "response.created", "response": {"id": name}}), self.gate()))
        wire = self.wire(first).post(RESPONSES, INPUT | {"stream": True}, **ADA)
        wire.head()
        next(wire.events())
        self.assertEqual([self.read(second, who, name) for who in (ADA, BOB)], [200, 404])

    def test_an_id_that_a_response_only_repeats_gets_no_owner(self):
        gateway, name = self.gateway_with("--upstream-apis=responses,messages"), self.account.new("file-")
        named = {"id": name, "file_id": name}
        own = self.respond(gateway, BOB)["id"]
        for method, path, body, reply in (
                ("POST", RESPONSES, INPUT, {"id": "resp_1", "output": [], "metadata": named, "tools": [named]}),
                ("POST", ANTHROPIC, {"model": "gpt-4.1", "max_tokens": 9, "messages": MESSAGES},
                 {"content": [{"type": "tool_use", "id": name, "input": named}]}),
                ("POST", "/v1/responses/compact", INPUT, {"output": [named]}),
                ("GET", f"/v1/responses/{own}/input_items", b"", {"data": [named]})):
            self.provider.enqueue(shapes.buffered(reply))
            self.assertEqual(self.send(gateway, BOB, method, path, body)[0], 200, path)
            self.assertEqual(self.send(gateway, BOB, "GET", f"/v1/files/{name}")[0], 404, path)

    def test_an_own_id_does_not_open_those_beside_it(self):
        gateway = self.gateway_with()
        own, other = self.upload(gateway, "bob"), self.upload(gateway)
        for request in (
                ("GET", f"/v1/files/{own}/../{other}"), ("GET", f"/v1/files/{own}?id={other}"),
                ("GET", f"/v1/containers/{own}/files/{other}"),
                ("POST", RESPONSES, INPUT | {"tools": [{"type": "shell", "container": {"id": own, "file_ids": [own, other]}}]}),
                ("POST", RESPONSES, b'{"model":"gpt-4.1","conversation":{"id":"%b","id":"%b"}}'
                 % (own.encode(), other.encode()))):
            self.assertEqual(self.send(gateway, BOB, *request)[0], 404, request)

    def test_lists_and_batches_stay_closed(self):
        gateway = self.gateway_with("--allow-uncounted")
        file = self.upload(gateway)
        for request in (("GET", "/v1/files"), ("GET", "/v1/containers"), ("GET", "/v1/batches"),
                        ("POST", "/v1/conversations", {}), ("POST", "/v1/batches", {"input_file_id": file}),
                        ("POST", f"/v1/containers/{file}/files", {})):
            self.assertEqual(self.send(gateway, ADA, *request)[0], 403, request)
        self.assertEqual(len(self.provider.requests), 1)

    def test_a_history_may_have_ids_that_nobody_has_stored(self):
        redis = self.redis()
        gateway = self.gateway_with(redis=redis)
        output = self.respond(gateway, ADA, store=False)["output"]
        self.assertEqual(redis("KEYS", "*{owners}*"), [])
        self.respond(gateway, ADA, store=False, input=[*output, {"type": "reasoning", "id": "rs_1", "summary": []}])

    def test_an_outage_of_redis_opens_nothing_and_loses_no_id(self):
        redis = self.redis()
        first, second = (self.gateway_with(redis=redis) for _ in range(2))
        before = self.respond(first, ADA)
        redis.kill()
        during = self.respond(first, ADA, input=[{"type": "message", "id": "msg_1", "role": "user", "content": "Hi."}])["id"]
        self.assertEqual([self.read(first, who, name) for who in (ADA, BOB) for name in (before["id"], during)],
                         [503, 200, 503, 404])
        reasoning = [{"type": "reasoning", "id": before["output"][0]["id"], "summary": []}]
        self.assertEqual(self.send(first, BOB, "POST", RESPONSES, INPUT | {"input": reasoning})[0], 503)
        redis.start()
        eventually(lambda: self.read(second, ADA, during) == 200, "the other replica finds the ID")


class Upstreams(StorageCase):
    def setUp(self):
        super().setUp()
        self.second = Provider()
        self.addCleanup(self.second.stop)
        self.other = Account(self.second)

    def behind(self, first, second):
        return self.gateway_with("--upstreams", self.write("upstreams", [
            {"name": "first", "base_url": self.provider.url, **first},
            {"name": "second", "base_url": self.second.url, **second}]))

    def test_a_request_goes_only_to_the_upstream_that_has_its_objects(self):
        gateway = self.behind({"weight": 1}, {"weight": 1})
        names = [self.respond(gateway, ADA, input=f"Topic {number}.")["id"] for number in range(12)]
        for name in names:
            counts = len(self.provider.requests), len(self.second.requests)
            self.respond(gateway, ADA, previous_response_id=name)
            self.assertEqual(self.read(gateway, ADA, name), 200)
            self.assertEqual((len(self.provider.requests) - counts[0], len(self.second.requests) - counts[1]),
                             (2, 0) if name in self.account.ids else (0, 2))
        both = [{"id": next(name for name in names if name in one.ids)} for one in (self.account, self.other)]
        self.assertIn(b"two upstreams", self.send(gateway, ADA, "POST", RESPONSES, INPUT | {"input": both})[1])

    def with_projects(self, *options):
        """The weights are 3 and 1, and the first upstream has the keys of two projects."""
        self.account.has_projects = self.other.has_projects = True
        upstreams = self.write("upstreams", [
            {"name": "first", "base_url": self.provider.url, "weight": 3, "keys": [{"key_env": "ONE"}, {"key_env": "TWO"}]},
            {"name": "second", "base_url": self.second.url, "weight": 1}])
        return self.enterContext(Gateway(self.provider, "--upstreams", upstreams, *options, ONE="sk-one", TWO="sk-two"))

    def attach(self, gateway, who):
        reply = http_client.request(
            "POST", f"{gateway.url}/files", b'--b\r\nContent-Disposition: form-data; name="file"\r\n\r\nText.\r\n--b--\r\n',
            {"Content-Type": "multipart/form-data; boundary=b", **who})
        return [{"role": "user", "content": [{"type": "input_file", "file_id": reply.json()["id"]}]}]

    def test_a_persons_files_and_conversations_meet_in_either_order(self):
        gateway = self.with_projects("--trust-user-header")
        for person in range(40):
            who = {"X-Auth-Request-User": f"person-{person}"}
            first = self.respond(gateway, who, input="One topic.", stream=person % 2 == 0)["id"]
            file = self.attach(gateway, who)
            self.respond(gateway, who, previous_response_id=first, input=file)
            later = self.respond(gateway, who, input="Another topic.")["id"]
            self.respond(gateway, who, previous_response_id=later, input=file)
        self.assertEqual([len(set(account.projects.values())) for account in (self.account, self.other)], [2, 1])
        paths = [request.path for request in self.provider.requests + self.second.requests]
        self.assertEqual(paths.count("/v1/responses"), 40 * 4, "none had to search for its state")

    def test_an_only_users_file_goes_to_the_first_upstream_and_new_conversations_follow_it(self):
        gateway = self.with_projects()
        file = self.attach(gateway, {})
        for number in range(20):
            self.respond(gateway, {}, previous_response_id=self.respond(gateway, {}, input=f"Topic {number}.")["id"], input=file)
        self.assertEqual(self.second.requests, [])

    def test_encrypted_reasoning_goes_to_the_key_that_made_it(self):
        gateway, who = self.with_projects("--trust-user-header"), {"X-Auth-Request-User": "ada"}
        for number in range(20):
            reasoning = self.respond(gateway, who, input=f"Topic {number}.", store=False)["output"][0]
            del reasoning["id"]
            # The client has shortened the history, so that nothing else identifies the conversation.
            self.respond(gateway, who, input=[{"role": "user", "content": f"Summary {number}."}, reasoning], store=False)
        self.assertEqual(len(self.provider.requests + self.second.requests), 40)

    def test_state_on_a_failed_upstream_gets_503(self):
        gateway = self.behind({}, {})
        body = INPUT | {"previous_response_id": self.respond(gateway, ADA)["id"]}
        for failure in shapes.error(500), [RESET]:
            self.provider.script_model("gpt-4.1", failure)
            status, text = self.send(gateway, ADA, "POST", RESPONSES, body)
            self.assertEqual((status, b"which is failing" in text), (503, True), text)
        self.assertEqual(self.second.requests, [])

    def test_reasoning_fails_over_and_a_compacted_history_does_not(self):
        gateway, self.account.has_projects = self.behind({}, {}), True
        sealed = {"encrypted_content": self.respond(gateway, ADA, store=False)["output"][0]["encrypted_content"]}
        self.provider.script_model("gpt-4.1", shapes.error(500))
        for item in {"type": "compaction"}, {"type": "reasoning", "summary": []}:
            body = INPUT | {"store": False, "input": [item | sealed, {"role": "user", "content": "Go on."}]}
            status, text = self.send(gateway, ADA, "POST", RESPONSES, body)
            self.assertEqual(status == 503, item["type"] == "compaction", text)
            self.assertEqual(self.second.requests == [], item["type"] == "compaction")

    def test_a_file_goes_to_the_upstream_of_the_clients_api(self):
        gateway = self.behind({"profile": "anthropic", "models": ["gpt-claude"]}, {"models": ["gpt-4.1"]})
        claudes = self.anthropic(gateway).beta.files.upload(file=("a.txt", b"Private.")).id
        self.assertIn(claudes, self.account.ids)
        self.assertIn(self.upload(gateway), self.other.ids)
        status, text = self.send(gateway, ADA, "POST", RESPONSES, INPUT | {"input": [{"id": claudes}]})
        self.assertEqual(status, 400)
        self.assertIn(b"upstream \\\"first\\\", which cannot serve it", text)
