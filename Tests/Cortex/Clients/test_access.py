"""A provider reads only the model that was checked."""

import json

from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import connect

import shapes
from costs import CostCase, key
from test_errors import CHAT, PROMPT
from test_limits import form
from testbed import TIMEOUT

KEYS = [key("ada", models=["gpt-*"]), key("bob")]
INPUT = {"model": "gpt-4.1", "input": "Hi"}
FORM = "multipart/form-data; boundary=x"
FREE = {"moderations", "messages/count_tokens", "responses/input_tokens"}
UPGRADE = ("Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
           "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n")


class Access(CostCase):
    def send(self, gateway, method, path, body=b"", user="ada", kind="application/json", headers=""):
        body = body if isinstance(body, bytes) else shapes.dump(body)
        return self.wire(gateway).send(
            f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nX-Api-Key: {user}\r\n{headers}"
            f"Content-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)

    def statuses(self, gateway, user, model):
        """Requests the model on every route that runs one, and returns the status of each."""
        prompt = {**PROMPT, "model": model, "max_tokens": 9}
        bodies = {"chat/completions": prompt, "messages": prompt, "responses": {**INPUT, "model": model}}
        wires = {f"agent {path}": self.send(gateway, "POST", f"/v1/{path}", body, user, headers="Cortex-Mode: true\r\n")
                 for path, body in bodies.items()}
        bodies |= {f"{path}?stream": {**body, "stream": True} for path, body in bodies.items()}
        bodies |= {"messages/count_tokens": prompt} | dict.fromkeys((
            "responses/compact", "responses/input_tokens", "completions", "embeddings", "rerank", "alpha/search",
            "moderations", "images/generations", "audio/speech"), bodies["responses"])
        for path, body in bodies.items():
            wires[path] = self.send(gateway, "POST", f"/v1/{path}", body, user)
        for path in ("images/edits", "images/variations", "audio/transcriptions", "audio/translations"):
            wires[path] = self.send(gateway, "POST", f"/v1/{path}", form(("model", model)), user, FORM)
        wires["realtime"] = self.send(gateway, "GET", f"/v1/realtime?model={model}", user=user, headers=UPGRADE)
        return {route: wire.head() for route, wire in wires.items()}

    def test_every_route_refuses_a_model_that_the_key_may_not_use(self):
        gateway = self.priced("--upstream-apis", "chat,responses,messages", keys=KEYS)
        statuses = self.statuses(gateway, "ada", "o3")
        self.assertEqual(statuses, dict.fromkeys(statuses, 403))
        self.assert_error(self.send(gateway, "GET", "/v1/models/o3"), 404)
        self.assertEqual(self.provider.requests, [])

    def test_every_route_that_costs_refuses_a_spent_budget(self):
        gateway = self.priced(keys=[key("money", budget=0.1), key("tokens", token_limit=42)])
        for user, status in (("money", 402), ("tokens", 429)):
            with self.subTest(user):
                self.provider.reset()
                self.assertEqual(self.send(gateway, "POST", CHAT, PROMPT, user).response()[0], 200)
                self.provider.reset()
                self.provider.script_model("gpt-4.1", shapes.buffered({}))
                statuses = self.statuses(gateway, user, "gpt-4.1")
                self.assertEqual(statuses, dict.fromkeys(statuses, status) | dict.fromkeys(FREE, 200))
                self.assertLessEqual({request.path.removeprefix("/v1/") for request in self.provider.requests}, FREE)

    def test_forms_are_forwarded_only_where_they_belong_and_without_their_surroundings(self):
        gateway, parts = self.priced(keys=KEYS), form(("model", "gpt-4.1"))
        body = b'{"model":"o3"}\r\n' + parts + b'{"model":"o3"}'
        for path in ("/v1/completions", "/v1/embeddings", "/v1/audio/speech", CHAT):
            self.assert_error(self.send(gateway, "POST", path, body, kind=FORM), 400)
        self.send(gateway, "POST", "/v1/audio/transcriptions", body, kind=FORM).response()
        self.assertEqual([request.body for request in self.provider.requests], [parts])

    def test_the_query_and_the_headers_cannot_name_a_model(self):
        gateway = self.priced(keys=KEYS)
        query = "?model=o3&%6Dodel=o3&beta=true&beta=1;model=o3&deployment=o3"
        for user in ("ada", "bob"):
            for path, body in ((CHAT, PROMPT), ("/v1/embeddings", INPUT), ("/v1/moderations", INPUT)):
                self.provider.reset()
                self.send(gateway, "POST", path + query, body, user, headers="X-Route: o3\r\n").response()
                self.assertEqual(self.provider.request().query, "beta=true")
                self.assertNotIn(b"o3", self.provider.request().head)

    def test_the_body_cannot_name_a_second_model(self):
        gateway = self.priced(keys=KEYS)
        for user in ("ada", "bob"):
            for param, more in (
                    ("models", {"models": ["o3"]}), ("Fallbacks", {"Fallbacks": [{"model": "o3"}]}),
                    ("extra_body.model", {"extra_body": {"model": "o3"}}),
                    ("tools.0.model", {"tools": [{"type": "advisor", "model": "o3"}]}),
                    ("model", {"model": "gpt-4.1,o3"})):
                wire = self.send(gateway, "POST", "/v1/responses", INPUT | more, user)
                self.assert_error(wire, 403, param=param)
        wire = self.send(gateway, "POST", "/v1/responses", INPUT | {"tools": [{"type": "image_generation"}]})
        self.assert_error(wire, 403, param="tools")
        for name in ("engine", "extra_body[model]", "images[][file_id]"):
            body = form(("model", "gpt-image-1"), (name, "x"))
            self.assert_error(self.send(gateway, "POST", "/v1/images/edits", body, kind=FORM), 400)
        self.assertEqual(self.provider.requests, [])

    def test_schemas_metadata_and_history_may_have_any_fields(self):
        fields = {"model": {"type": "string"}, "file_id": {"type": "string"}}
        body = {"model": "gpt-4.1", "metadata": {"model": "o3"}, "fallbacks": [],
                "tools": [{"type": "function", "function": {"name": "f", "parameters": {"properties": fields}}}],
                "messages": [{"role": "assistant", "model": "o3", "content": "Hi"}]}
        self.assertEqual(self.send(self.priced(keys=KEYS), "POST", CHAT, body).response()[0], 200)

    def test_realtime_events_cannot_name_a_forbidden_model(self):
        gateway = self.priced(keys=KEYS)
        with connect(f"ws://{gateway.address}/v1/realtime?model=gpt-realtime&call_id=c", proxy=None,
                     additional_headers={"X-Api-Key": "ada"}) as socket:
            def update(model):
                text = json.dumps({"type": "session.update", "session": {"transcription": {"model": model}}})
                socket.send([text[:30], text[30:]])

            update("gpt-4o-transcribe")
            while json.loads(socket.recv(TIMEOUT))["type"] != "session.updated":
                pass
            update("whisper-1")
            self.assertEqual(json.loads(socket.recv(TIMEOUT))["error"]["code"], "permission_denied")
            self.assertRaises(ConnectionClosed, socket.recv, TIMEOUT)
        self.assertEqual(self.provider.request().query, "model=gpt-realtime")

    def test_a_priced_session_keeps_its_model_and_uses_no_stored_prompt(self):
        gateway = self.priced(keys=KEYS)
        for session in ({"model": "o3"}, {"prompt": {"id": "p"}}):
            with connect(f"ws://{gateway.address}/v1/realtime?model=gpt-realtime", proxy=None,
                         additional_headers={"X-Api-Key": "bob"}) as socket:
                socket.recv(TIMEOUT)
                socket.send(json.dumps({"type": "session.update", "session": session}))
                self.assertEqual(json.loads(socket.recv(TIMEOUT))["error"]["code"], "permission_denied")

    def test_codex_keeps_its_search_and_its_headers(self):
        header = "x-openai-internal-codex-responses-lite"
        self.send(self.priced(keys=KEYS), "POST", "/v1/alpha/search", INPUT, headers=f"{header}: true\r\n").response()
        self.assertEqual(self.provider.request().value(header), "true")

    def test_clients_of_azure_cannot_choose_the_realtime_deployment(self):
        gateway = self.start(OPENAI_API_TYPE="azure", OPENAI_API_VERSION="v")
        with self.assertRaises(InvalidStatus):
            connect(f"ws://{gateway.address}/v1/realtime?model=a&deployment=b&api-version=c&intent=x", proxy=None)
        self.assertEqual(self.provider.request().query, "api-version=v&deployment=a&intent=x")

    def test_unknown_operations_are_never_forwarded(self):
        gateway = self.priced("--allow-uncounted", keys=KEYS)
        for status, method, path, user in (
                (405, "DELETE", "/v1/models/o3", "bob"), (404, "GET", "/v1/organization/users", "bob"),
                (404, "POST", "/v1/load_lora_adapter", "bob"), (405, "GET", "/v1/completions", "bob"),
                (403, "POST", "/v1/batches", "ada"), (403, "POST", "/v1/realtime/client_secrets", "ada")):
            self.assert_error(self.send(gateway, method, path, INPUT, user), status)
        self.assertEqual(self.send(gateway, "HEAD", "/v1/models/o3").head(), 404)
        self.assertEqual(self.provider.requests, [])

    def test_a_websocket_for_responses_gets_the_status_after_which_codex_falls_back(self):
        with self.assertRaises(InvalidStatus) as raised:
            connect(f"ws://{self.gateway.address}/v1/responses", proxy=None)
        self.assertEqual(raised.exception.response.status_code, 426)
