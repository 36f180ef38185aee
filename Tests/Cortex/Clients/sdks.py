"""The three APIs of the official SDKs behind one interface, in the terms of hosted.py.

Every successful response and event is checked against the SDK's types.
"""

import dataclasses
import itertools
import json

import anthropic
import httpx2
import openai
from openai.types import chat, responses

import hosted
from hosted import present
from raw import Event
from sdk_types import check, require
from testbed import TIMEOUT


@dataclasses.dataclass
class Result:
    """A response, and two ways to continue the conversation after it."""

    model: str
    parts: list
    reason: str
    usage: dict
    # The SDK's own objects.
    appended: list
    # Only the fields that the API documents for requests.
    rebuilt: list


def role(part):
    return {"text": "assistant", "call": "assistant", "system": "system"}.get(part[0], "user")


class Client:
    """One API of an SDK. `response` is the last HTTP response."""

    extensions = ()

    def __init__(self, address, key):
        def record(response):
            response.read()
            self.response = response

        http = httpx2.Client(event_hooks={"response": [record]}, verify=False, trust_env=False)
        options = {"api_key": key, "max_retries": 0, "timeout": TIMEOUT, "http_client": http}
        self.sdk = (anthropic.Anthropic(base_url=f"http://{address}", **options)
                    if self.api is hosted.MESSAGES else
                    openai.OpenAI(base_url=f"http://{address}/v1", **options))

    def events(self):
        events = map(Event, self.response.content.split(b"\n\n"))
        return [event for event in events if event.data and event.name != "ping"]

    def reason(self, name):
        return {theirs: ours for ours, theirs in self.api.stops.items()}[name]

    def send(self, history, model, stream, extra=None, **options):
        """Sends `history`, which is in the API's format, with the streaming helper or without."""
        params = {"model": model, "extra_body": extra, **self.params(history, **options)}
        if not stream:
            response = self.resource.create(**params)
            check(self.response.json(), self.response_type, self.extensions)
            return self.result(response)
        response = self.stream(params)
        for event in self.events():
            if event.data != b"[DONE]":
                check(event.json, self.event_type, self.extensions)
                require(event.name == event.json.get("type"), f"wrong name: {event.raw}")
        return self.result(response)


class Chat(Client):
    api, response_type, event_type = hosted.CHAT, chat.ChatCompletion, chat.ChatCompletionChunk
    extensions = {f"{kind}.{name}" for kind in ("ChatCompletionMessage", "ChoiceDelta")
                  for name in ("reasoning_content", "reasoning_details")}
    resource = property(lambda self: self.sdk.chat.completions)

    def history(self, parts):
        messages = []
        for part in parts:
            kind, value, *rest = part
            if kind == "result":
                messages.append({"role": "tool", "tool_call_id": value, "content": rest[0]})
                continue
            if not messages or messages[-1]["role"] != role(part):
                messages.append({"role": role(part)})
            if kind == "call":
                messages[-1].setdefault("tool_calls", []).append({
                    "id": value, "type": "function",
                    "function": {"name": rest[0], "arguments": json.dumps(rest[1])}})
            else:
                messages[-1].setdefault("content", []).append(
                    {"type": "image_url", "image_url": {"url": value}} if kind == "image" else
                    {"type": "file", "file": {"filename": "a.pdf", "file_data": value}}
                    if kind == "file" else {"type": "text", "text": value})
        return messages

    def params(self, history, limit=None, tools=None, choice=None, parallel=None, effort=None,
               schema=None, **others):
        return present(
            messages=history, max_completion_tokens=limit, reasoning_effort=effort,
            tools=tools and [{"type": "function", "function": {"name": name, "parameters": schema}}
                             for name, schema in tools.items()],
            tool_choice={"type": "function", "function": {"name": choice}}
            if choice in (tools or ()) else choice, parallel_tool_calls=parallel,
            response_format=schema and {
                "type": "json_schema", "json_schema": {"name": "a", "schema": schema}}, **others)

    def stream(self, params):
        with self.resource.stream(**params, stream_options={"include_usage": True}) as stream:
            stream.until_done()
        require(self.events()[-1].data == b"[DONE]", "the stream has no end")
        # get_final_completion raises after `length` and `content_filter`.
        snapshot = stream.current_completion_snapshot
        is_whole = snapshot.choices[0].finish_reason in ("stop", "tool_calls")
        return stream.get_final_completion() if is_whole else snapshot

    def result(self, completion):
        (choice,), usage = completion.choices, completion.usage
        message = choice.message
        texts = {"reasoning": getattr(message, "reasoning_content", None), "text": message.content,
                 "refusal": message.refusal}
        parts = [(kind, text) for kind, text in texts.items() if text]
        parts += [("call", call.id, call.function.name, json.loads(call.function.arguments))
                  for call in message.tool_calls or ()]
        require(usage.total_tokens == usage.prompt_tokens + usage.completion_tokens, "wrong total")
        return Result(
            completion.model, parts, self.reason(choice.finish_reason),
            {"input": usage.prompt_tokens, "output": usage.completion_tokens,
             "cached_input": usage.prompt_tokens_details.cached_tokens,
             "reasoning": usage.completion_tokens_details.reasoning_tokens},
            [message], self.history(part for part in parts if part[0] != "reasoning"))


class Responses(Client):
    api, response_type = hosted.RESPONSES, responses.Response
    event_type = responses.ResponseStreamEvent
    # The API sends these, but the SDK does not declare them.
    extensions = {"Response.store", "ResponseFunctionCallArgumentsDoneEvent.name"}
    resource = property(lambda self: self.sdk.responses)

    def history(self, parts):
        items = []
        for part in parts:
            kind, value, *rest = part
            image = {"type": "input_image", "image_url": value, "detail": "auto"}
            if kind == "call":
                items.append({"type": "function_call", "call_id": value, "name": rest[0],
                              "arguments": json.dumps(rest[1])})
            elif kind == "result":
                items.append({"type": "function_call_output", "call_id": value, "output": rest[0]})
            elif kind == "image" and items and "output" in items[-1]:
                items[-1]["output"] = [*hosted.listed(items[-1]["output"], "input_text"), image]
            else:
                file = {"type": "input_file", "filename": "a.pdf", "file_data": value}
                content = {"image": [image], "file": [file]}.get(kind, value)
                items.append({"role": role(part), "content": content})
        return items

    def params(self, history, limit=None, tools=None, choice=None, parallel=None, effort=None,
               schema=None, **others):
        return present(
            input=history, store=False, include=["reasoning.encrypted_content"],
            max_output_tokens=limit, reasoning=effort and {"effort": effort, "summary": "auto"},
            tools=tools and [{"type": "function", "name": name, "parameters": one, "strict": False}
                             for name, one in tools.items()],
            tool_choice={"type": "function", "name": choice} if choice in (tools or ()) else choice,
            text=schema and {"format": {"type": "json_schema", "name": "a", "schema": schema}},
            parallel_tool_calls=parallel, **others)

    def stream(self, params):
        with self.resource.stream(**params) as stream:
            events = list(stream)
        last = events[-1]
        if last.type in ("error", "response.failed"):
            # The SDK leaves it to the application to notice these events.
            error = last if last.type == "error" else last.response.error
            raise openai.APIError(error.message, self.response.request, body=None)
        require([event.sequence_number for event in events] == list(range(len(events))), "numbers")
        response = stream.get_final_response() if last.type.endswith("completed") else last.response
        for index, item in enumerate(response.output):
            deltas = [event.delta for event in events
                      if event.type.endswith(".delta") and event.output_index == index]
            whole = "".join(item.arguments if item.type == "function_call" else
                            [part[1] for part in self.parts(item)])
            require("".join(deltas) == whole, f"the deltas {deltas} do not add up to {item}")
        return response

    def parts(self, item):
        if item.type == "function_call":
            return [("call", item.call_id, item.name, json.loads(item.arguments))]
        if item.type == "reasoning":
            return [("reasoning", "".join(part.text for part in item.summary))]
        return [("refusal", part.refusal) if part.type == "refusal" else ("text", part.text)
                for part in item.content]

    def result(self, response):
        parts, rebuilt, usage = [], [], response.usage
        for item in response.output:
            parts += self.parts(item)
            rebuilt += self.history(self.parts(item)) if item.type != "reasoning" else [
                {"type": "reasoning", "summary": item.summary,
                 "encrypted_content": item.encrypted_content}]
        stop = "end" if response.status == "completed" else {
            "max_output_tokens": "length", "content_filter": "filter"
        }[response.incomplete_details.reason]
        require(usage.total_tokens == usage.input_tokens + usage.output_tokens, "wrong total")
        return Result(
            response.model, parts, hosted.Reply(parts, stop).reason,
            {"input": usage.input_tokens, "output": usage.output_tokens,
             "cached_input": usage.input_tokens_details.cached_tokens,
             "reasoning": usage.output_tokens_details.reasoning_tokens}, response.output, rebuilt)


class Messages(Client):
    api, response_type = hosted.MESSAGES, anthropic.types.Message
    event_type = anthropic.types.RawMessageStreamEvent
    resource = property(lambda self: self.sdk.messages)

    def history(self, parts):
        messages = []
        for name, group in itertools.groupby(parts, role):
            blocks = []
            for kind, value, *rest in group:
                if kind == "call":
                    blocks.append({"type": "tool_use", "id": value, "name": rest[0],
                                   "input": rest[1]})
                elif kind == "result":
                    blocks.append({"type": "tool_result", "tool_use_id": value,
                                   "content": hosted.listed(rest[0] or [])})
                elif kind in ("image", "file"):
                    media, _, data = value.removeprefix("data:").partition(";base64,")
                    source = ({"type": "base64", "media_type": media, "data": data} if data else
                              {"type": "url", "url": value})
                    (blocks[-1].get("content", blocks) if blocks else blocks).append(
                        {"type": "image" if kind == "image" else "document", "source": source})
                else:
                    blocks.append({"type": "text", "text": value})
            messages.append({"role": name, "content": blocks})
        return messages

    def params(self, history, limit=16000, tools=None, choice=None, parallel=None, effort=None,
               schema=None, stop=None):
        system = history[0]["content"] if history[0]["role"] == "system" else None
        choice = choice and ({"type": "tool", "name": choice} if choice in tools else
                             {"type": {"required": "any"}.get(choice, choice)})
        if parallel is False:
            choice["disable_parallel_tool_use"] = True
        return present(
            system=system, messages=history[bool(system):], max_tokens=limit, stop_sequences=stop,
            tools=tools and [{"name": name, "input_schema": one} for name, one in tools.items()],
            tool_choice=choice,
            thinking=effort and {"type": "enabled", "budget_tokens": 2048},
            output_config=present(
                effort=effort, format=schema and {"type": "json_schema", "schema": schema}) or None)

    def stream(self, params):
        with self.resource.stream(**params) as stream:
            message = stream.get_final_message()
        require(self.events()[-1].name == "message_stop", "the stream has no end")
        return message

    def result(self, message):
        usage = message.usage
        parts = [("text", block.text) if block.type == "text" else
                 ("call", block.id, block.name, block.input) if block.type == "tool_use" else
                 ("reasoning", getattr(block, "thinking", "")) for block in message.content]
        standard = {"type", "text", "thinking", "signature", "data", "id", "name", "input"}
        return Result(
            message.model, parts, self.reason(message.stop_reason),
            {"input": usage.input_tokens + usage.cache_read_input_tokens
             + usage.cache_creation_input_tokens, "cached_input": usage.cache_read_input_tokens,
             "output": usage.output_tokens,
             "reasoning": getattr(usage.output_tokens_details, "thinking_tokens", 0)},
            [{"role": "assistant", "content": message.content}],
            [{"role": "assistant",
              "content": [block.model_dump(include=standard) for block in message.content]}])


CLIENTS = Chat, Responses, Messages
