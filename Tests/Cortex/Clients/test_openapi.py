"""The OpenAPI document, and the gateway's conformance to it under all of Schemathesis's checks.

The variable SEED selects other generated requests.
"""

import hashlib
import json
import os
import pathlib
import subprocess
import sys

import openapi_spec_validator

import hosted
import shapes
from http_client import get
from provider import Provider
from servers import CLIENT_KEY, Case, Gateway
from testbed import size

HERE = pathlib.Path(__file__).parent
REPLY = hosted.Reply([("reasoning", "Hm."), ("text", "Hello."), ("call", "call_1", "f", {"a": 1})])


class LenientProvider(Provider):
    """Accepts every request, so that each rejection is the gateway's own."""

    def script(self, request):
        for api in hosted.APIS:
            if request.path == api.path:
                params = {**request.json, "model": "gpt-4.1"}
                for name in ("include", "reasoning"):
                    params.pop(name, None)
                body, events = api.write(params, REPLY)
                if params.get("stream"):
                    return shapes.stream(*api.encode(events), done=False)
                return shapes.buffered(body)
        return shapes.default_response if request.method == "GET" else shapes.buffered({})


class OpenAPI(Case):
    def test_document_is_valid_and_public(self):
        gateway = self.start("--trust-user-header")
        self.assertEqual(get(f"{gateway.url}/models").status, 401)
        openapi_spec_validator.validate(self.document(gateway))

    def test_forwarding(self):
        self.fuzz([{"name": "any", "apis": [api.name for api in hosted.APIS]}])

    def test_translation(self):
        # Values outside the stricter document are sent too, but translation may accept them.
        self.fuzz([{"name": api.name, "apis": [api.name], "models": [api.name]}
                   for api in hosted.APIS],
                  require_translation, "--exclude-checks", "negative_data_rejection")

    def test_integers_may_have_a_fraction_part(self):
        """JSON Schema counts 5.0 as an integer."""
        body = {"model": "m", "max_tokens": 5.0, "messages": [{"role": "user", "content": "Hi."}]}
        self.assertEqual(self.wire().post("/v1/messages", body).response()[0], 200)
        self.assertIn(b'"max_tokens":5', self.provider.request().body)

    def document(self, gateway):
        response = get(f"http://{gateway.address}/openapi.json")
        self.assertEqual(response.status, 200)
        return response.json()

    def fuzz(self, upstreams, edit=lambda document: document, *arguments):
        """Runs Schemathesis against a gateway with these upstreams."""
        provider = LenientProvider()
        self.addCleanup(provider.stop)
        directory = self.gateway.directory
        key = {"sha256": hashlib.sha256(CLIENT_KEY.encode()).hexdigest(), "owner": "ada"}
        options = ["--model", "gpt-4.1", "--rate-limit-per-interval", 10**9, "--budget", 10**6]
        for option, content in {
            "api-keys-file": {"keys": [key]},
            "prices": {"prices": [{"model": "*", "input": 2, "output": 8}]},
            "upstreams": {"upstreams": [{**one, "base_url": provider.url} for one in upstreams]},
        }.items():
            (directory / option).write_text(json.dumps(content))
            options += [f"--{option}", directory / option]
        gateway = Gateway(provider, *options)
        self.addCleanup(gateway.stop)

        document = self.document(gateway)
        # This gateway requires a key, and its provider adds no statuses.
        document["security"].remove({})
        for path in document["paths"].values():
            for method in path.keys() - {"parameters"}:
                path[method]["responses"].pop("default", None)
        (directory / "openapi.json").write_text(json.dumps(edit(document)))

        run = subprocess.run(
            [sys.executable, "-m", "schemathesis.cli", "run", "openapi.json", "--checks", "all",
             "--url", f"http://{gateway.address}",
             "--header", f"Authorization: Bearer {CLIENT_KEY}",
             # The stateful phase would test only the scripted provider's list of models.
             "--phases", "examples,coverage,fuzzing",
             "--max-examples", str(size(5, 500)), "--seed", os.environ.get("SEED", "1"),
             "--generation-database", "none", "--output-sanitize", "false",
             "--request-timeout", "60", "--suppress-health-check", "too_slow", *arguments],
            cwd=directory, capture_output=True, text=True,
            env={**os.environ, "PYTHONPATH": str(HERE), "SCHEMATHESIS_HOOKS": "schemathesis_hooks"})
        print(run.stdout)
        self.assertEqual(run.returncode, 0, run.stderr)
        gateway.assert_running()
        self.assertEqual(provider.errors, [])
        paths = {request.path for request in provider.requests}
        self.assertLessEqual({api.path for api in hosted.APIS}, paths)


def require_translation(document):
    """Returns the document for requests that are translated, which is stricter."""
    document = without_forwarded_values(document)
    document["paths"] = {api.path: document["paths"][api.path] for api in hosted.APIS}
    schemas = document["components"]["schemas"]
    schemas["TokenLimit"]["minimum"] = 1
    schemas["ChatRequest"]["properties"]["n"]["maximum"] = 1
    for api, required in zip(hosted.APIS, (["messages"], ["input"], ["messages", "max_tokens"]), strict=True):
        request = schemas[f"{api.name.title()}Request"]
        request["required"] = ["model", *required]
        request["properties"]["model"] = {"enum": [one.name for one in hosted.APIS if one != api]}
        request["properties"][required[0]] |= {"minItems": 1}
        del request["examples"]
    return document


def without_forwarded_values(schema):
    """Returns a copy of a schema without the alternatives that allow any value."""
    if isinstance(schema, dict):
        return {name: without_forwarded_values(value) for name, value in schema.items()}
    if isinstance(schema, list):
        return [without_forwarded_values(value) for value in schema
                if value != {"$ref": "#/components/schemas/Forwarded"}]
    return schema
