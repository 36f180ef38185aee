"""OpenAI's clients on the current Claude, whose rules the gateway takes from the real model catalog."""

import itertools
import json
import pathlib
import random
import re
import subprocess
import sys

import anthropic

import shapes
from costs import CATALOG, MESSAGES, CostCase
from hosted import MESSAGES as OLDER_CLAUDE
from hosted import CurrentClaude, Reply
from testbed import TIMEOUT, size

CLAUDE, MODEL = CurrentClaude(), "claude-opus-5-5"
CHAT, RESPONSES, ANTHROPIC = "/v1/chat/completions", "/v1/responses", "/v1/messages"
STARS = {"type": "object", "properties": {"stars": {"type": "integer", "minimum": 1, "maximum": 5}}, "required": ["stars"]}
TREE = {"type": "object", "properties": {"children": {"type": "array", "items": {"$ref": "#"}}}}
MAP = {"type": "object", "additionalProperties": {"type": "integer"}}
THOUGHT = ("reasoning", "Let me see.")


def critic(request):
    """Acts as a model that looks the film up if it can, and then gives four stars in the way that is asked of it."""
    params = request.json
    tools = [tool["name"] for tool in params.get("tools", ()) if params.get("tool_choice", {}).get("type") != "none"]
    if "look_up" in tools and b"They liked it." not in request.body:
        part = ("call", "toolu_1", "look_up", {"title": "Alien"})
    elif "format" in params.get("output_config", {}):
        part = ("text", '{"stars": 4}')
    elif "calling a tool" in json.dumps(params.get("system")):
        name = next(name for name in tools if name.startswith("final"))
        part = ("call", "toolu_2", name, {"answer": "4"} if name == "final_answer" else {"stars": 4})
    else:
        part = ("text", "Four stars.")
    return CLAUDE.script(Reply([THOUGHT, part]))(request)


def tool(name, schema=STARS, **more):
    return {"type": "function", "function": {"name": name, "parameters": schema, **more}}


def with_schema(schema):
    return {"response_format": {"type": "json_schema", "json_schema": {"name": "s", "schema": schema, "strict": True}}}


def random_schema(generator, depth=0):
    """Returns an object's schema with the keywords that pydantic and zod write."""
    def value():
        return generator.choice([
            lambda: {"type": "integer", "minimum": 1, "exclusiveMaximum": 9, "description": "A count."},
            lambda: {"type": "string", "format": generator.choice(["uuid", "path"]), "maxLength": 9},
            lambda: {"type": "string", "enum": ["a", "b"], "title": "Letter"}, lambda: {"const": 1},
            lambda: {"type": "array", "items": {"$ref": "#/$defs/name"}, "minItems": generator.randrange(3), "maxItems": 5},
            lambda: {generator.choice(["anyOf", "oneOf"]): [{"type": "number", "multipleOf": 2}, {"type": "null"}]},
            lambda: {"type": ["string", "null"], "pattern": "^a"},
            lambda: random_schema(generator, depth + 1) if depth < 1 else {"type": "boolean"}])()

    properties = {name: value() for name in generator.sample(["minimum", "type", "format", "a"], generator.randint(1, 3))}
    definitions = {} if depth else {"$defs": {"name": {"type": "string", "minLength": 1}}}
    return {"type": "object", "properties": properties, "required": list(properties)[1:], **definitions}


def unordered(schema):
    """Sorts the keywords that were moved into descriptions."""
    return json.loads(re.sub(r'\{(\w+: [^}"]*)\}', lambda found: ", ".join(sorted(found[1].split(", "))), json.dumps(schema)))


class ClaudeCase(CostCase):
    def claude(self, **upstream):
        table = json.loads(CATALOG.read_bytes())
        # An unoptimised build reads the whole catalog slowly.
        catalog = self.directory / "excerpt.json"
        catalog.write_text(json.dumps({name: table[name] for name in table if name.startswith(("claude", "anthropic."))}))
        upstreams = self.write("upstreams", [
            {"name": "claude", "base_url": self.provider.url, "key_env": "OPENAI_API_KEY", "profile": "anthropic", **upstream}])
        return self.with_catalog("--upstreams", upstreams, catalog=catalog)

    def ask(self, gateway, *parts, path=CHAT, provider=CLAUDE, **fields):
        """Returns the response's text, the ignored fields, and the only request that the provider got."""
        self.provider.reset()
        self.provider.script_model(fields.setdefault("model", MODEL), provider.script(Reply(list(parts or [("text", "{}")]))))
        wire = self.wire(gateway).post(path, {**({"input": "Hi."} if path == RESPONSES else {"messages": MESSAGES}), **fields})
        status, body = wire.response()
        self.assertEqual((status, len(self.provider.requests)), (200, 1), body)
        return body.decode(), wire.headers.get("cortex-ignored-fields"), self.provider.request()


class Frameworks(ClaudeCase):
    def test_each_gets_its_typed_result_without_a_refusal(self):
        gateway = self.claude()
        self.provider.script_model(MODEL, critic)
        result = subprocess.run(
            [sys.executable, "-I", pathlib.Path(__file__).with_name("claude_frameworks.py")],
            env={"OPENAI_BASE_URL": gateway.url, "OPENAI_API_KEY": "any"}, capture_output=True, text=True, timeout=6 * TIMEOUT)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(list(json.loads(result.stdout.splitlines()[-1]).values()), [4] * 8, result.stdout)
        self.assertEqual([name for name in gateway.metrics() if name.startswith("cortex_provider_answers_total")],
                         ['cortex_provider_answers_total{outcome="200",provider="claude"}'])


class FirstRequest(ClaudeCase):
    def test_a_history_that_ends_with_the_assistants_message_is_continued(self):
        gateway, history = self.claude(), [*MESSAGES, {"role": "assistant", "content": "It is "}]
        for path, fields in (CHAT, {"messages": history}), (RESPONSES, {"input": history}):
            text, _, request = self.ask(gateway, ("text", "Paris."), path=path, **fields)
            self.assertIn("Paris.", text)
            self.assertRegex(json.dumps(request.json["messages"][-2:]), "assistant.*It is.*user.*was cut off")

    def test_without_a_catalog_the_refusal_of_a_prefill_is_enough(self):
        self.provider.script_model(MODEL, CLAUDE.script(Reply([("text", "Paris.")])))
        body = {"model": MODEL, "max_tokens": 99, "messages": [*MESSAGES, {"role": "assistant", "content": "It is"}]}
        gateway = self.start("--upstream-profile=anthropic")
        self.assertEqual([self.wire(gateway).post(path, body).response()[0] for path in (CHAT, ANTHROPIC)], [200, 400])

    def test_the_effort_arrives_unchanged(self):
        gateway = self.claude()
        for effort, limit, model in itertools.product(CLAUDE.efforts, (100, 2000, 8000, None), (MODEL, "claude-opus-5-6")):
            for path, fields in ((CHAT, {"reasoning_effort": effort, "max_tokens": limit}),
                                 (RESPONSES, {"reasoning": {"effort": effort}, "max_output_tokens": limit})):
                _, ignored, request = self.ask(gateway, path=path, model=model, **fields)
                self.assertEqual((request.seen["effort"], ignored), (effort, None))

    def test_an_effort_that_the_model_lacks_is_raised_and_named(self):
        provider = CurrentClaude(efforts=("low", "medium", "high", "max"))
        _, ignored, request = self.ask(self.claude(), provider=provider, model="claude-opus-4-6", reasoning_effort="xhigh")
        self.assertEqual((request.seen["effort"], ignored), ("max", "reasoning_effort"))

    def test_the_lowest_efforts_become_low_and_are_named(self):
        gateway = self.claude()
        for effort in "none", "minimal":
            _, ignored, request = self.ask(gateway, reasoning_effort=effort)
            self.assertEqual((request.seen["effort"], ignored), ("low", "reasoning_effort"))

    def test_a_budget_that_the_limit_lowers_is_named(self):
        gateway = self.claude()
        for limit, budget, named in (None, 4096, None), (4000, 2000, "reasoning_effort"):
            _, ignored, request = self.ask(
                gateway, provider=OLDER_CLAUDE, model="claude-haiku-4-5", reasoning_effort="high", max_tokens=limit)
            self.assertEqual((request.seen["effort"], ignored), (budget, named))

    def test_sampling_is_left_out(self):
        self.assertEqual(self.ask(self.claude(), temperature=0.2, top_p=0.9)[1], "temperature, top_p")

    def test_a_client_of_anthropics_api_is_adapted_too(self):
        gateway = self.claude()
        request = self.ask(gateway, path=ANTHROPIC, max_tokens=9000, thinking={"type": "enabled", "budget_tokens": 5000})[2]
        self.assertEqual(request.seen["effort"], "high")
        body = self.ask(gateway, ("text", '{"stars": 4}'), path=ANTHROPIC, max_tokens=99,
                        tools=[{"name": "rate", "input_schema": STARS}], tool_choice={"type": "any"})[0]
        self.assertEqual(json.loads(body)["content"][0]["input"], {"stars": 4})

    def test_a_required_tool_is_called(self):
        gateway, named = self.claude(), {"type": "function", "function": {"name": "a"}}
        text, call = ("text", '{"stars": 4}'), ("call", "toolu_1", "a", {"stars": 4})
        for stream, (tools, choice, part) in itertools.product((False, True), (
                ([tool("a", strict=True)], "required", text), ([tool("b"), tool("a")], named, text),
                ([tool("a"), tool("b")], "required", call), ([tool("a", MAP), tool("b")], named, call),
                ([tool("a", TREE)], "required", call))):
            with self.subTest(stream=stream, tools=tools, choice=choice):
                body, _, request = self.ask(gateway, THOUGHT, part, tools=tools, tool_choice=choice, stream=stream)
                self.assertRegex(body, r'(?s)"name":"a".*"finish_reason":"tool_calls"')
                self.assertEqual("schema" in request.seen, part == text)

    def test_schemas_are_adapted_as_by_anthropics_sdk(self):
        gateway = self.claude()
        for seed in range(size(100, 2000)):
            schema = random_schema(random.Random(seed))
            _, ignored, request = self.ask(gateway, **with_schema(schema))
            self.assertEqual((unordered(request.seen["schema"]), ignored), (unordered(anthropic.transform_schema(schema)), None))

    def test_a_schema_that_cannot_be_enforced_is_asked_for_and_named(self):
        gateway = self.claude()
        many = {"type": "object", "properties": {f"p{number}": {"type": "string"} for number in range(25)}}
        nullable = {"type": "object", "properties": {"a": {"type": ["string", "null"]}}, "required": ["a"]}
        shared = {"type": "object", "properties": {f"p{number}": {"$ref": "#/$defs/d"} for number in range(17)},
                  "$defs": {"d": nullable}}
        for schema in (TREE, MAP, many, shared, {"type": "object", "properties": {"any": {}}},
                       {"type": "object", "properties": {}, "additionalProperties": True}):
            body, ignored, request = self.ask(gateway, ("text", 'Here:\n```json\n{"a": 1}\n```'), **with_schema(schema))
            self.assertEqual((json.loads(body)["choices"][0]["message"]["content"], ignored), ('{"a": 1}', "strict"))
            self.assertIn(shapes.dump(schema).decode(), request.seen["parts"][0][1])
            _, ignored, request = self.ask(gateway, tools=[tool("a", schema, strict=True), tool("b", strict=True)])
            self.assertEqual(([one.get("strict") for one in request.json["tools"]], ignored), ([None, True], "strict"))

    def test_tools_stay_strict_up_to_the_limit(self):
        gateway = self.claude()
        for count, strict in (20, 20), (21, 0):
            request = self.ask(gateway, tools=[tool(f"t{number}", strict=True) for number in range(count)])[2]
            self.assertEqual(sum(one.get("strict", 0) for one in request.json["tools"]), strict)

    def test_bedrock_gets_no_schema_to_enforce(self):
        gateway = self.claude(catalog_provider="")
        options = {"provider": CurrentClaude(has_structured_output=False), "model": f"anthropic.{MODEL}"}
        self.assertEqual(self.ask(gateway, **with_schema(STARS), **options)[1], "strict")
        self.ask(gateway, ("call", "toolu_1", "a", {}), tools=[tool("a", strict=True)], tool_choice="required", **options)


class WithoutACatalog(ClaudeCase):
    def test_refusals_teach_the_same_and_lower_no_effort(self):
        gateway = self.priced("--upstream-profile", "anthropic")
        self.provider.script_model(MODEL, critic)
        for _ in range(2):
            self.provider.requests.clear()
            completion = self.chat(gateway, model=MODEL, tools=[tool("a")], tool_choice="required", reasoning_effort="xhigh",
                                   max_tokens=2000)
            self.assertEqual(completion.choices[0].message.tool_calls[0].function.arguments, '{"stars": 4}')
            self.assertEqual(self.provider.requests[-1].seen["effort"], "xhigh")
        self.assertEqual(len(self.provider.requests), 1)
