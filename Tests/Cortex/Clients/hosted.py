"""Strict stand-ins for the hosted providers of Chat Completions, Responses and Messages.

Each validates a request against its SDK's types and the rules that the real provider enforces, and
reduces it to a form that all three share. A conversation or a reply is a list of parts:

    ("system", text)  ("user", text)  ("image", url)  ("result", call ID, text)
    ("text", text)  ("refusal", text)  ("reasoning", text)  ("call", ID, name, arguments)

The rules are from https://platform.claude.com/docs/en/build-with-claude/extended-thinking,
https://platform.claude.com/docs/en/agents-and-tools/tool-use/implement-tool-use,
https://platform.openai.com/docs/guides/reasoning and the providers' error messages.
"""

import base64
import dataclasses
import json
import re

import shapes
from sdk_types import Invalid, check, require
from servers import SERVER_KEY

# The input includes the cached tokens, and the output the reasoning tokens.
USAGE = {"input": 100, "cached_input": 60, "output": 30, "reasoning": 12}
SAMPLING = {"temperature", "top_p", "top_k"}


@dataclasses.dataclass
class Reply:
    """What the model generates. `stop` is "end", "length" or "filter"."""

    parts: list
    stop: str = "end"

    @property
    def reason(self):
        calls = self.stop == "end" and any(part[0] == "call" for part in self.parts)
        return "tools" if calls else self.stop


def pieces(text):
    return [text[at:at + 9] for at in range(0, len(text), 9)]


def sign(text):
    """The signature or encrypted form of reasoning."""
    return base64.b64encode(b"\xfb\xff\xfe" + text.encode()).decode()


def listed(content, kind="text"):
    return [{"type": kind, "text": content}] if isinstance(content, str) else content or []


def present(**values):
    return {name: value for name, value in values.items() if value is not None}


def check_tool_results(parts):
    """Each call needs exactly one result, before anything else follows."""
    waiting, answering = set(), False
    for kind, value, *rest in parts:
        if kind == "result":
            require(value in waiting, f"unexpected tool result {value}")
            waiting.remove(value)
        elif kind in ("user", "system") or answering and kind != "image":
            require(not waiting, f"no tool result immediately after the calls {waiting}")
        if kind == "call":
            require(re.fullmatch(r"[\w-]{1,64}", rest[0], re.ASCII), f"invalid name {rest[0]}")
            waiting.add(value)
        answering = kind in ("result", "image")
    require(not waiting, f"no tool result for the calls {waiting}")


class API:
    """One API. `read` returns a request's parts and options, and `write` a body and its events.

    `read` imports its SDK, which takes seconds and which tests that only write do not need.
    """

    def script(self, reply, edit=lambda events: events):
        """A script for provider.py that stores the result of `read` in `request.seen`.

        `edit` changes the list of encoded events.
        """
        def respond(request):
            try:
                params = request.json
                require(request.path == self.path, f"Invalid URL (POST {request.path})")
                require(request.values("content-type") == ["application/json"], "not JSON")
                self.check_headers(request)
                parts, options = self.read(params)
                check_tool_results(parts)
                self.check_call_ids([part[1] for part in parts if part[0] == "call"])
                for name in options.get("tools", ()):
                    require(re.fullmatch(r"[\w-]{1,64}", name, re.ASCII), f"invalid name {name}")
                require("tools" in options or "choice" not in options, "tool_choice needs tools")
            except Invalid as error:
                return self.error(400, f"Refused: {error}")
            request.seen = {"parts": parts, **options}
            body, events = self.write(params, reply)
            if not params.get("stream"):
                return shapes.buffered(body)
            return shapes.stream(*edit(self.encode(events)), done=False)

        return respond

    def check_headers(self, request):
        require(request.values("authorization") == [f"Bearer {SERVER_KEY}"], "incorrect API key")
        require(not request.value("anthropic-beta"), "a header of another API")

    def error(self, status, message):
        return shapes.error(status, message)

    def encode(self, events):
        return [shapes.event(event, event["type"]) for event in events]


class Chat(API):
    """OpenAI's rules, and `reasoning_content` as DeepSeek, llama.cpp and vLLM have it."""

    name, path = "chat", "/v1/chat/completions"
    stops = {"end": "stop", "tools": "tool_calls", "length": "length", "filter": "content_filter"}

    def check_call_ids(self, ids):
        require(all(len(one) <= 40 for one in ids), "Invalid 'tool_calls[0].id': string too long.")

    def read(self, params):
        from openai.types.chat import completion_create_params

        # Most of these are response fields, which OpenAI accepts in the history.
        check({**params, "stream": True}, completion_create_params.CompletionCreateParamsStreaming,
              {"ChatCompletionAssistantMessageParam.reasoning_content",
               "ChatCompletionAssistantMessageParam.reasoning",
               "ChatCompletionAssistantMessageParam.annotations",
               "ChatCompletionAssistantMessageParam.parsed",
               "ChatCompletionMessageFunctionToolCallParam.index", "Function.parsed_arguments"})
        require(params.get("stream") or "stream_options" not in params, "stream_options: no stream")
        require(params.get("tools") or not {"tools", "parallel_tool_calls"} & set(params),
                "tools: empty array")
        require(len(listed(params.get("stop"))) <= 4, "stop: array too long")
        require(len(params.get("user", "")) <= 64, "user: string too long")
        parts = []
        for message in params["messages"]:
            role, content = message["role"], listed(message.get("content"))
            require(content or message.get("tool_calls") or message.get("refusal"), "no content")
            require(message.get("tool_calls") != [], "tool_calls: empty array")
            if role == "tool":
                require(parts[-1][0] in ("call", "result"), "a tool message must follow tool_calls")
                text = "".join(part["text"] for part in content)
                parts.append(("result", message["tool_call_id"], text))
                continue
            if message.get("reasoning_content"):
                parts.append(("reasoning", message["reasoning_content"]))
            require(role != "assistant" or not parts or parts[-1][0] != "call", "no tool message")
            kind = {"assistant": "text", "developer": "system"}.get(role, role)
            parts += [("image", part["image_url"]["url"]) if "image_url" in part else
                      ("file", part["file"]["file_data"]) if "file" in part else
                      (kind, part["text"]) for part in content if part.get("text") != ""]
            parts += [("call", call["id"], call["function"]["name"],
                       json.loads(call["function"]["arguments"]))
                      for call in message.get("tool_calls", ())]
        choice = params.get("tool_choice")
        return parts, present(
            limit=params.get("max_completion_tokens", params.get("max_tokens")),
            tools={tool["function"]["name"]: tool["function"]["parameters"]
                   for tool in params.get("tools", ())} or None,
            choice=choice["function"]["name"] if isinstance(choice, dict) else choice,
            parallel=params.get("parallel_tool_calls"), effort=params.get("reasoning_effort"),
            schema=params.get("response_format", {}).get("json_schema", {}).get("schema"),
            temperature=params.get("temperature"), stop=params.get("stop"))

    def write(self, params, reply):
        message = {"role": "assistant", "content": None, "refusal": None}
        deltas = [dict(message)]
        for kind, value, *rest in reply.parts:
            if kind == "call":
                calls, arguments = message.setdefault("tool_calls", []), json.dumps(rest[1])
                call = {"index": len(calls), **shapes.call(0, rest[0], ""), "id": value}
                deltas += [{"tool_calls": [delta]} for delta in [call] + [
                    {"index": len(calls), "function": {"arguments": piece}}
                    for piece in pieces(arguments)]]
                calls.append({**shapes.call(0, rest[0], arguments), "id": value})
            else:
                field = {"text": "content", "reasoning": "reasoning_content"}.get(kind, kind)
                message[field] = (message.get(field) or "") + value
                deltas += [{field: piece} for piece in pieces(value)]
        usage = {"prompt_tokens": 100, "completion_tokens": 30, "total_tokens": 130,
                 "prompt_tokens_details": {"cached_tokens": 60},
                 "completion_tokens_details": {"reasoning_tokens": 12}}
        finish = self.stops[reply.reason]
        events = [shapes.chunk(params, delta) for delta in deltas]
        events.append(shapes.chunk(params, {}, finish=finish))
        if shapes.counted(params):
            events.append(shapes.usage_chunk(params, usage))
        choice = {"index": 0, "message": message, "logprobs": None, "finish_reason": finish}
        return shapes.completion(params, [choice], usage), events

    def encode(self, events):
        return [*map(shapes.event, events), shapes.event(b"[DONE]")]

    def failures(self, message):
        """The events with which the provider can report a failure in a stream."""
        return [shapes.event({"error": {"message": message, "type": "server_error"}})]


class Responses(API):
    """OpenAI's rules for an organisation that stores nothing."""

    name, path = "responses", "/v1/responses"

    def check_call_ids(self, ids):
        require(all(len(one) <= 64 for one in ids), "Invalid 'call_id': string too long.")

    def read(self, params):
        from openai.types.responses import response_create_params

        # The API accepts output items without their IDs, as Codex CLI sends them.
        check({**params, "stream": True}, response_create_params.ResponseCreateParamsStreaming,
              optional={"ResponseReasoningItemParam.id", "ResponseOutputMessageParam.id",
                        "ResponseOutputMessageParam.status", "ResponseOutputTextParam.annotations"})
        require(params.get("store") is False, "store: must be false")
        require(params.get("max_output_tokens", 16) >= 16, "max_output_tokens: the minimum is 16")
        require(len(params.get("user", "")) <= 64, "user: string too long")
        parts = [("system", params["instructions"])] if params.get("instructions") else []
        for item in params["input"]:
            kind = item.get("type", "message")
            prefix = {"message": "msg", "reasoning": "rs"}.get(kind, "fc")
            require(item.get("id", prefix).startswith(prefix), f"expected an ID with {prefix}")
            if kind == "reasoning":
                content = item.get("encrypted_content") or ""
                require(content.startswith(sign("")), "the encrypted content cannot be verified")
                require(not item.get("content"), "content: array too long")
                parts.append(("reasoning", base64.b64decode(content)[3:].decode()))
            elif kind == "function_call":
                parts.append(("call", item["call_id"], item["name"], json.loads(item["arguments"])))
            elif kind == "function_call_output":
                output = listed(item["output"])
                text = "".join(part.get("text", "") for part in output)
                parts.append(("result", item["call_id"], text))
                parts += [("image", part["image_url"]) for part in output if "image_url" in part]
            else:
                require(kind == "message", f"{kind}: item not found")
                role = {"assistant": "text", "developer": "system"}.get(item["role"], item["role"])
                for part in listed(item["content"]):
                    require(role != "text" or part["type"] != "input_text", "expected output_text")
                    parts.append(("image", part["image_url"]) if "image_url" in part else
                                 ("file", part["file_data"]) if "file_data" in part else
                                 (role, part["text"]))
        for part, following in zip(parts, [*parts, ("end",)][1:], strict=True):
            require(part[0] != "reasoning" or following[0] in ("reasoning", "text", "call"),
                    "a reasoning item was provided without its required following item")
        choice = params.get("tool_choice")
        return parts, present(
            limit=params.get("max_output_tokens"),
            tools={tool["name"]: tool["parameters"] for tool in params.get("tools", ())} or None,
            choice=choice["name"] if isinstance(choice, dict) else choice,
            parallel=params.get("parallel_tool_calls"), temperature=params.get("temperature"),
            effort=params.get("reasoning", {}).get("effort"),
            schema=params.get("text", {}).get("format", {}).get("schema"))

    def item(self, params, index, kind, value, *rest):
        """Returns an output item, its initial form, and the events in between."""
        if kind == "call":
            text = json.dumps(rest[1])
            item = {"type": "function_call", "id": f"fc_{index}", "call_id": value,
                    "name": rest[0], "arguments": text, "status": "completed"}
            return item, {**item, "arguments": "", "status": "in_progress"}, [
                *(("function_call_arguments.delta", {"delta": piece}) for piece in pieces(text)),
                ("function_call_arguments.done", {"arguments": text})]
        if kind == "reasoning":
            item = initial = {"type": "reasoning", "id": f"rs_{index}", "summary": []}
            if "reasoning.encrypted_content" in params.get("include", ()):
                # Only the final item has the whole value.
                item = {**item, "encrypted_content": sign(value)}
                initial = {**item, "encrypted_content": "partial"}
            if not params.get("reasoning", {}).get("summary"):
                return item, initial, []
            part, place = {"type": "summary_text", "text": value}, {"summary_index": 0}
            item = {**item, "summary": [part]}
            outer, inner = "reasoning_summary_part", "reasoning_summary_text"
            field, more = "text", {}
        else:
            outer, place = "content_part", {"content_index": 0}
            inner, field, more = "refusal", "refusal", {}
            part = {"type": "refusal", "refusal": value}
            if kind == "text":
                inner, field, more = "output_text", "text", {"logprobs": []}
                part = {"type": "output_text", "text": value, "annotations": []}
            item = {"type": "message", "id": f"msg_{index}", "role": "assistant",
                    "status": "completed", "content": [part]}
            initial = {**item, "status": "in_progress", "content": []}
        return item, initial, [
            (f"{outer}.added", {**place, "part": {**part, field: ""}}),
            *((f"{inner}.delta", {**place, **more, "delta": piece}) for piece in pieces(value)),
            (f"{inner}.done", {**place, **more, field: value}),
            (f"{outer}.done", {**place, "part": part})]

    def response(self, model, status, **more):
        return {"id": "resp_provider", "object": "response", "created_at": shapes.CREATED,
                "model": model, "status": status, "output": [], "tools": [], "tool_choice": "auto",
                "parallel_tool_calls": True, "error": None, "usage": None, **more}

    def write(self, params, reply):
        start = {"response": self.response(params["model"], "in_progress")}
        events, output = [("created", start), ("in_progress", start)], []
        for index, part in enumerate(reply.parts):
            item, initial, middle = self.item(params, index, *part)
            place = {"output_index": index}
            events += [("output_item.added", {**place, "item": initial}),
                       *((name, {**place, "item_id": item["id"], **rest}) for name, rest in middle),
                       ("output_item.done", {**place, "item": item})]
            output.append(item)
        reason = {"length": "max_output_tokens", "filter": "content_filter"}.get(reply.stop)
        body = self.response(
            params["model"], "incomplete" if reason else "completed", output=output,
            incomplete_details=reason and {"reason": reason}, usage={
                "input_tokens": 100, "output_tokens": 30, "total_tokens": 130,
                "input_tokens_details": {"cached_tokens": 60, "cache_write_tokens": 0},
                "output_tokens_details": {"reasoning_tokens": 12}})
        events.append((body["status"], {"response": body}))
        return body, [{"type": f"response.{name}", "sequence_number": number, **rest}
                      for number, (name, rest) in enumerate(events)]

    def failures(self, message):
        error = {"code": "server_error", "message": message}
        return self.encode([
            {"type": "error", "sequence_number": 6, "param": None, **error},
            {"type": "response.failed", "sequence_number": 6,
             "response": self.response("model", "failed", error=error)}])


class Messages(API):
    """Anthropic's rules for a model with a thinking budget, such as Claude Sonnet 4.5."""

    name, path = "messages", "/v1/messages"
    stops = {"end": "end_turn", "tools": "tool_use", "length": "max_tokens", "filter": "refusal"}

    def check_headers(self, request):
        keys = request.values("x-api-key") or request.values("authorization")
        require(keys in ([SERVER_KEY], [f"Bearer {SERVER_KEY}"]), "invalid x-api-key")
        version = request.values("anthropic-version")
        require(version in (["2023-06-01"], ["2026-10-21"]), "anthropic-version: invalid")
        require(version == ["2023-06-01"] or not SAMPLING & set(request.json),
                "this API version has no sampling fields")

    def check_call_ids(self, ids):
        require(all(re.fullmatch("[a-zA-Z0-9_-]+", one) for one in ids), "tool_use.id: no match")
        require(len(set(ids)) == len(ids), "`tool_use` ids must be unique")

    def block(self, role, block):
        kind = block["type"]
        if kind == "text":
            require(block["text"].strip(), "text content blocks must contain non-whitespace text")
            return [("text" if role == "assistant" else role, block["text"])]
        if kind in ("image", "document"):
            source = block["source"]
            require(not source.get("url", "").startswith("data:"), "only HTTPS URLs are supported")
            return [("image" if kind == "image" else "file",
                     source.get("url") or f"data:{source['media_type']};base64,{source['data']}")]
        if kind == "thinking":
            require(block["signature"] == sign(block["thinking"]),
                    "Invalid `signature` in `thinking` block")
            return [("reasoning", block["thinking"])]
        if kind == "redacted_thinking":
            require(block["data"] == sign("redacted"), "invalid data in redacted_thinking block")
            return [("reasoning", "")]
        if kind == "tool_use":
            return [("call", block["id"], block["name"], block["input"])]
        inner = [part for one in listed(block.get("content") or [])
                 for part in self.block(role, one)]
        text = "".join(value for kind, value in inner if kind == role)
        return [("result", block["tool_use_id"], text), *(one for one in inner if one[0] != role)]

    def read(self, params):
        from anthropic.types import message_create_params

        check({**params, "stream": True}, message_create_params.MessageCreateParamsStreaming,
              {f"MessageCreateParamsStreaming.{name}" for name in SAMPLING})
        parts = [part for one in listed(params.get("system")) for part in self.block("system", one)]
        require(params["messages"], "at least one message is required")
        for message in params["messages"]:
            content = listed(message["content"])
            require(message["role"] != "system", "use the top-level system parameter")
            require(content, "all messages must have non-empty content")
            results = [block["type"] == "tool_result" for block in content]
            require(results == sorted(results, reverse=True), "tool_result blocks must come first")
            parts += [part for block in content for part in self.block(message["role"], block)]
        require(parts[-1][0] != "text" or parts[-1][1] == parts[-1][1].rstrip(),
                "final assistant content cannot end with trailing whitespace")
        require(0 <= params.get("temperature", 0) <= 1, "temperature: range: 0..1")
        require(not {"temperature", "top_p"} <= set(params),
                "`temperature` and `top_p` cannot both be specified for this model.")
        require(all(map(str.strip, params.get("stop_sequences", ()))),
                "each stop sequence must contain non-whitespace")
        tools = {tool["name"]: tool["input_schema"] for tool in params.get("tools", ())}
        require(all(schema.get("type") == "object" for schema in tools.values()),
                "input_schema.type: Field required")
        choice, config = params.get("tool_choice", {}), params.get("output_config", {})
        mode, budget = choice.get("type"), params.get("thinking", {}).get("budget_tokens")
        if budget is not None:
            require(1024 <= budget < params["max_tokens"], "max_tokens must exceed budget_tokens")
            require(params.get("temperature", 1) == 1 and params.get("top_p", 1) >= 0.95
                    and "top_k" not in params, "sampling cannot be changed with thinking")
            require(mode not in ("any", "tool"), "tool_choice forces tool use")
            # The current turn is everything after the last user message without a tool result.
            turn = []
            for message in params["messages"]:
                first = listed(message["content"])[0]["type"]
                turn = [*turn, first] if message["role"] == "assistant" or "result" in first else []
            require(not turn or "thinking" in turn[0],
                    "a final `assistant` message must start with a thinking block")
        return parts, present(
            limit=params["max_tokens"], tools=tools or None,
            choice="required" if mode == "any" else choice.get("name", mode),
            parallel=False if choice.get("disable_parallel_tool_use") else None,
            effort=config.get("effort", budget), schema=config.get("format", {}).get("schema"),
            temperature=params.get("temperature"), stop=params.get("stop_sequences"))

    def write(self, params, reply):
        usage = {"input_tokens": 30, "cache_creation_input_tokens": 10,
                 "cache_read_input_tokens": 60, "output_tokens": 1}
        start = {"id": "msg_provider", "type": "message", "role": "assistant", "content": [],
                 "model": params["model"], "stop_reason": None, "stop_sequence": None,
                 "usage": usage}
        events, content = [{"type": "message_start", "message": start}, {"type": "ping"}], []
        for index, (kind, value, *rest) in enumerate(reply.parts):
            if kind == "call":
                block = {"type": "tool_use", "id": value, "name": rest[0], "input": rest[1]}
                empty = {"input": {}}
                deltas = [{"type": "input_json_delta", "partial_json": piece}
                          for piece in ["", *pieces(json.dumps(rest[1]) if rest[1] else "")]]
            elif kind == "reasoning" and not value:
                block = {"type": "redacted_thinking", "data": sign("redacted")}
                empty, deltas = {}, []
            elif kind == "reasoning":
                block = {"type": "thinking", "thinking": value, "signature": sign(value)}
                empty = {"thinking": "", "signature": ""}
                deltas = [{"type": "thinking_delta", "thinking": piece} for piece in pieces(value)]
                deltas.append({"type": "signature_delta", "signature": sign(value)})
            else:
                block, empty = {"type": "text", "text": value}, {"text": ""}
                deltas = [{"type": "text_delta", "text": piece} for piece in pieces(value)]
            content.append(block)
            events += [
                {"type": "content_block_start", "index": index, "content_block": block | empty},
                *({"type": "content_block_delta", "index": index, "delta": one} for one in deltas),
                {"type": "content_block_stop", "index": index}]
        stop = {"stop_reason": self.stops[reply.reason], "stop_sequence": None}
        output = {"output_tokens": 30, "output_tokens_details": {"thinking_tokens": 12}}
        events += [{"type": "message_delta", "delta": stop, "usage": output},
                   {"type": "message_stop"}]
        return {**start, **stop, "content": content, "usage": usage | output}, events

    def error(self, status, message):
        error = {"type": "invalid_request_error", "message": message}
        return shapes.buffered({"type": "error", "error": error}, status)

    def failures(self, message):
        return self.encode([{"type": "error", "error": {"type": "api_error", "message": message}}])


class CurrentClaude(Messages):
    """Anthropic's rules for Claude Opus 5.5, which always thinks and cannot be forced to call a tool.

    Its schemas follow https://platform.claude.com/docs/en/build-with-claude/structured-outputs.
    """

    KEYWORDS = frozenset({"type", "title", "description", "properties", "required", "additionalProperties", "items", "enum",
                          "const", "anyOf", "allOf", "$ref", "$defs", "definitions", "format", "minItems", "default", "pattern"})

    def __init__(self, efforts=("low", "medium", "high", "xhigh", "max"), has_structured_output=True):
        self.efforts, self.has_structured_output = efforts, has_structured_output

    def nodes(self, schema, root, path=()):
        """Yields a schema and all that it contains or refers to."""
        yield schema
        if reference := schema.get("$ref"):
            require(reference not in path and reference != "#", "Circular reference detected in schema definitions")
            _, section, name = reference.split("/")
            yield from self.nodes(root[section][name], root, (*path, reference))
        for child in (*schema.get("properties", {}).values(), *schema.get("anyOf", ()), *schema.get("allOf", ()),
                      *([schema["items"]] if "items" in schema else ())):
            yield from self.nodes(child, root, path)

    def check_schemas(self, schemas):
        require(self.has_structured_output or not schemas, "output_config.format: Extra inputs are not permitted")
        nodes = [node for schema in schemas for node in self.nodes(schema, schema)]
        for node in nodes:
            require(set(node) <= self.KEYWORDS, f"properties {set(node) - self.KEYWORDS} are not supported")
            require(set(node) & {"type", "anyOf", "allOf", "$ref", "enum", "const"}, "Schema type is missing")
            require(node.get("minItems", 0) <= 1, "'minItems' values other than 0 or 1 are not supported")
            require("object" not in node.get("type", ()) or node.get("additionalProperties") is False,
                    "For 'object' type, 'additionalProperties' must be explicitly set to false")
        require(sum(len(node.get("properties", ())) - len(node.get("required", ())) for node in nodes) <= 24,
                "Schemas contains too many optional parameters")
        require(sum("anyOf" in node or isinstance(node.get("type"), list) for node in nodes) <= 16,
                "Schemas contains too many parameters with union types")

    def read(self, params):
        parts, options = super().read(params)
        thinking = params.get("thinking", {"type": "adaptive"})["type"]
        require(thinking == "adaptive", f'"thinking.type.{thinking}" is not supported for this model. Use '
                '"thinking.type.adaptive" and "output_config.effort" to control thinking behavior.')
        require(params.get("tool_choice", {}).get("type") not in ("any", "tool"),
                'tool_choice: type "tool" and "any" are not supported for this model.')
        for name in SAMPLING & set(params):
            raise Invalid(f"`{name}` is deprecated for this model.")
        require(options.get("effort", "high") in self.efforts,
                f"This model does not support effort level '{options.get('effort')}'.")
        require(params["messages"][-1]["role"] == "user", "This model does not support assistant message prefill.")
        strict = [tool["input_schema"] for tool in params.get("tools", ()) if tool.get("strict")]
        require(len(strict) <= 20, f"Too many strict tools ({len(strict)}). The maximum number of strict tools supported is 20.")
        self.check_schemas(strict + ([options["schema"]] if "schema" in options else []))
        return parts, options


APIS = CHAT, RESPONSES, MESSAGES = Chat(), Responses(), Messages()
