"""cortex-api, with its access log, beside nginx as a proxy, which passes on the provider's API without reading it.

The provider is another nginx that serves fixed responses. It sends all events of a stream at once.
`Benchmarks/cortex-api --only events` measures events that arrive one by one.
"""

import json
import math
import pathlib
from collections.abc import Iterator
from typing import Any

import cortex_subjects
from feature_rows import Check, Endpoint, Request, Row, Setup, contains, equals
from web import Nginx

Object = dict[str, Any]
PATHS = {"chat": "/v1/chat/completions", "responses": "/v1/responses", "messages": "/v1/messages"}
# The client's API and the provider's.
ROUTES = [*((api, api) for api in PATHS), ("responses", "chat"), ("messages", "chat"), ("chat", "messages")]
LAST_EVENTS = {"chat": b"data: [DONE]", "responses": b"event: response.completed", "messages": b"event: message_stop"}
GREETING, WORD = "Hello there.", " lorem"
HEADERS = {"Content-Type": "application/json", "Authorization": "Bearer sk-benchmark", "anthropic-version": "2023-06-01"}
# The mirror makes nginx read a request's body before it responds, and the error page makes it serve a file for a POST.
PROVIDER = """types { application/json json; text/event-stream sse; } client_body_buffer_size 1m;
    location / { mirror /discard; try_files $uri.sse $uri.json $uri =404; error_page 405 =200 $uri; }
    location = /discard { return 204; }"""


def chat_reply(words: list[str]) -> tuple[Object, list[Object]]:
    """Returns a whole response, and the events of the same response as a stream."""
    head = {"id": "chatcmpl-1", "object": "chat.completion.chunk", "created": 1, "model": "constant"}
    usage = {"prompt_tokens": 256, "completion_tokens": len(words), "total_tokens": 256 + len(words)}
    choice = {"index": 0, "message": {"role": "assistant", "content": "".join(words)}, "finish_reason": "stop"}
    deltas = [{"role": "assistant", "content": ""}, *({"content": word} for word in words), {}]
    return {**head, "object": "chat.completion", "choices": [choice], "usage": usage}, [
        *({**head, "choices": [{"index": 0, "delta": delta, "finish_reason": None if delta else "stop"}]} for delta in deltas),
        {**head, "choices": [], "usage": usage}]


def responses_reply(words: list[str]) -> tuple[Object, list[Object]]:
    part = {"type": "output_text", "text": "".join(words), "annotations": []}
    item = {"type": "message", "id": "msg_1", "role": "assistant", "status": "completed", "content": [part]}
    whole = {"id": "resp_1", "object": "response", "created_at": 1, "model": "constant", "status": "completed", "output": [item],
             "usage": {"input_tokens": 256, "output_tokens": len(words), "total_tokens": 256 + len(words)}}
    position = {"item_id": "msg_1", "output_index": 0, "content_index": 0}
    events: list[Object] = [
        {"type": "response.created", "response": {**whole, "status": "in_progress", "output": [], "usage": None}},
        {"type": "response.output_item.added", "output_index": 0, "item": {**item, "status": "in_progress", "content": []}},
        *({"type": "response.output_text.delta", **position, "delta": word} for word in words),
        {"type": "response.output_item.done", "output_index": 0, "item": item},
        {"type": "response.completed", "response": whole}]
    return whole, [{**event, "sequence_number": number} for number, event in enumerate(events)]


def messages_reply(words: list[str]) -> tuple[Object, list[Object]]:
    whole = {"id": "msg_1", "type": "message", "role": "assistant", "model": "constant", "stop_reason": "end_turn",
             "content": [{"type": "text", "text": "".join(words)}], "usage": {"input_tokens": 256, "output_tokens": len(words)}}
    return whole, [
        {"type": "message_start", "message": {**whole, "content": [], "stop_reason": None}},
        {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
        *({"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": word}} for word in words),
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": {"output_tokens": len(words)}},
        {"type": "message_stop"}]


REPLIES = {"chat": chat_reply, "responses": responses_reply, "messages": messages_reply}


def encode(value: Object) -> bytes:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()


def encoded_events(api: str, words: list[str]) -> list[bytes]:
    _, events = REPLIES[api](words)
    if api == "chat":
        return [*(b"data: %s\n\n" % encode(event) for event in events), LAST_EVENTS[api] + b"\n\n"]
    return [b"event: %s\ndata: %s\n\n" % (event["type"].encode(), encode(event)) for event in events]


def post(path: str, check: Check, **fields: object) -> Request:
    return Request("POST", path, encode({"model": "constant", **fields}), HEADERS, check=check)


def completion(api: str, messages: list[Object], events: int) -> Request:
    """Returns a request for a stream of `events` words, or for a whole response if that is 0."""
    def is_whole_stream(body: bytes) -> bool:
        return body.count(f'"{WORD}"'.encode()) == events and LAST_EVENTS[api] in body

    fields: Object = {"input": messages} if api == "responses" else {"messages": messages, "max_tokens": 4096}
    return post(PATHS[api], is_whole_stream if events else contains(GREETING.encode()), stream=bool(events), **fields)


def rows(setup: Setup) -> Iterator[Row]:
    root = setup.directory / "provider"

    def serve(path: str, body: bytes) -> pathlib.Path:
        file = root / path[1:]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(body)
        return file

    def endpoint(server: cortex_subjects.Subject) -> Endpoint:
        return Endpoint(setup.stack.enter_context(server), f"http://127.0.0.1:{server.port}")

    for api, path in PATHS.items():
        serve(f"{path}.json", encode(REPLIES[api]([GREETING])[0]))
    serve("/v1/models.json", encode({"object": "list", "data": [{"id": "constant", "object": "model", "created": 1}]}))
    serve("/v1/messages/count_tokens.json", encode({"input_tokens": 256}))
    provider = setup.stack.enter_context(Nginx(setup.directory, f"root {root}; {PROVIDER}"))
    nginx, peer = endpoint(cortex_subjects.Nginx(setup.directory, provider)), "nginx as a proxy"
    gateways = {api: endpoint(cortex_subjects.Gateway(
        setup.binaries, provider, None, "--upstream-apis", api, log=setup.directory / f"{api}.log")) for api in PATHS}

    prompts = {"1 KB": [{"role": "user", "content": "Hello. " * 140}], "200 KB": cortex_subjects.conversation()}
    shapes = [*((f"a prompt of {size}", messages, 0) for size, messages in prompts.items()),
              *((f"a stream of {events:,} events", prompts["1 KB"], events) for events in (10, 1000))]
    for api, upstream in ROUTES:
        title = PATHS[api] + f" translated to {PATHS[upstream]}" * (api != upstream)
        for shape, messages, events in shapes:
            file = serve(f"{PATHS[upstream]}.sse", b"".join(encoded_events(upstream, [WORD] * events))) if events else None
            yield Row(f"{title}, {shape}", peer, gateways[upstream].work(completion(api, messages, events)),
                      nginx.work(completion(upstream, messages, events)))
            if file:
                file.unlink()

    for size, messages in prompts.items():
        request = post("/v1/messages/count_tokens", contains(b'"input_tokens":'), messages=messages)
        for source, upstream in ("from the provider", "messages"), ("estimated", "chat"):
            yield Row(f"{request.path} {source}, {size}", peer, gateways[upstream].work(request), nginx.work(request))
    for count in 1, 100:
        vector = [round(math.sin(number), 8) for number in range(1536)]
        vectors = encode({"object": "list", "model": "constant", "usage": {"prompt_tokens": count, "total_tokens": count},
                          "data": [{"object": "embedding", "index": index, "embedding": vector} for index in range(count)]})
        serve("/v1/embeddings.json", vectors)
        request = post("/v1/embeddings", equals(vectors), input=["Hello. " * 140] * count)
        yield Row(f"{request.path}, {count} × 1,536 dimensions", peer, gateways["chat"].work(request), nginx.work(request))
    request = Request("GET", "/v1/models", headers=HEADERS, check=contains(b'"constant"'))
    yield Row(request.path, peer, gateways["chat"].work(request), nginx.work(request))
