"""Builds responses in OpenAI's formats: heads, completions, chunks and errors."""

import base64
import json
import re
import struct

TEXT = "It was a bright cold day in April, and the clocks were striking thirteen. Привет, 世界! 🎉"
CREATED = 1_751_000_000
USAGE = {
    "prompt_tokens": 19, "completion_tokens": 23, "total_tokens": 42,
    "prompt_tokens_details": {"cached_tokens": 0, "audio_tokens": 0},
    "completion_tokens_details": {
        "reasoning_tokens": 0, "audio_tokens": 0, "accepted_prediction_tokens": 0,
        "rejected_prediction_tokens": 0},
}
CALLS = [("get_weather", '{"city":"Zürich"}'), ("get_time", '{"city": "São Paulo"}'),
         ("get_weather", '{"city":"東京"}')]
REASONS = {
    200: "OK", 400: "Bad Request", 401: "Unauthorized", 403: "Forbidden", 404: "Not Found",
    409: "Conflict", 422: "Unprocessable Entity", 429: "Too Many Requests",
    500: "Internal Server Error", 503: "Service Unavailable",
}
# The script that serves a realtime WebSocket session.
REALTIME = object()


def dump(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()


def head(status=200, length=None, kind="application/json", **fields):
    """A response head. Without a length, the body is chunked."""
    fields = {
        "Date": "Sat, 28 Jun 2025 08:00:00 GMT", "Content-Type": kind, "Server": "cloudflare",
        "openai-organization": "org-of-the-server", "openai-processing-ms": "187",
        "openai-version": "2020-10-01", "x-request-id": "req_of_the_provider",
        "x-ratelimit-limit-requests": "10000", "x-ratelimit-remaining-requests": "9999",
        "Set-Cookie": "__cf_bm=of-the-provider; path=/", **fields,
        **({"Transfer-Encoding": "chunked"} if length is None else {"Content-Length": length})}
    lines = [f"HTTP/1.1 {status} {REASONS.get(status, 'Status')}"]
    return "\r\n".join(
        lines + [f"{name.replace('_', '-')}: {value}" for name, value in fields.items()] + ["", ""]
    ).encode()


def buffered(value, status=200, **fields):
    """A script for a response with a known length."""
    body = value if isinstance(value, bytes) else dump(value)
    return [head(status, len(body), **fields) + body]


def http_chunk(data):
    """One chunk of a chunked body."""
    return b"%x\r\n%b\r\n" % (len(data), data)


LAST = b"0\r\n\r\n"


def event(value, name=None):
    """A server-sent event."""
    data = value if isinstance(value, bytes) else dump(value)
    return (b"event: " + name.encode() + b"\n" if name else b"") + b"data: " + data + b"\n\n"


def stream(*steps, done=True):
    """A script for an event stream. Byte steps become chunks; other steps are unchanged."""
    steps = [http_chunk(step) if isinstance(step, bytes) else step for step in steps]
    end = [http_chunk(event(b"[DONE]")), LAST] if done else [LAST]
    return [head(kind="text/event-stream; charset=utf-8"), *steps, *end]


def error(status, message="It went wrong.", type="invalid_request_error", param=None, code=None,
          **fields):
    """A script for an error response."""
    value = {"error": {"message": message, "type": type, "param": param, "code": code}}
    # Indented, like OpenAI's errors.
    return buffered(json.dumps(value, indent=4).encode(), status, **fields)


def model(request):
    """Returns the model from a request's JSON body, form or query."""
    try:
        found = request.json["model"]
        return found if isinstance(found, str) else None
    except (ValueError, KeyError, TypeError):
        match = (re.search(rb'name="model"\r\n[^\r]*\r\n?\r\n([^\r]+)', request.body)
                 or re.search(rb"model=([^&]+)", request.query.encode()))
        return match and match[1].decode()


def words(text):
    return re.findall(r"\s*\S+", text)


# Chat completions.

def completion(params, choices, usage=USAGE):
    return {
        "id": "chatcmpl-provider", "object": "chat.completion", "created": CREATED,
        "model": params["model"], "choices": choices, "usage": usage, "service_tier": "default",
        "system_fingerprint": "fp_50cad350e4"}


def chunk(params, delta, index=0, finish=None):
    value = {
        "id": "chatcmpl-provider", "object": "chat.completion.chunk", "created": CREATED,
        "model": params["model"], "service_tier": "default",
        "system_fingerprint": "fp_50cad350e4",
        "choices": [{"index": index, "delta": delta, "logprobs": None, "finish_reason": finish}]}
    return {**value, "usage": None} if counted(params) else value


def usage_chunk(params, usage=USAGE):
    return {**chunk(params, {}), "choices": [], "usage": usage}


def counted(params):
    return bool((params.get("stream_options") or {}).get("include_usage"))


def call(number, name, arguments):
    return {"id": f"call_{number}", "type": "function",
            "function": {"name": name, "arguments": arguments}}


def chunks(params, text=TEXT, tools=(), refusal=None, finish=None, usage=USAGE):
    """The chunks of a streamed completion. The pieces of several tool calls are interleaved."""
    finish = finish or ("tool_calls" if tools else "stop")
    choices = range(params.get("n") or 1)
    for index in choices:
        yield chunk(params,
                    {"role": "assistant", "content": None if tools else "", "refusal": None},
                    index)
    for word in [] if tools or refusal else words(text):
        for index in choices:
            yield chunk(params, {"content": word}, index)
    for word in words(refusal or ""):
        yield chunk(params, {"refusal": word})
    for number, (name, _) in enumerate(tools):
        yield chunk(params, {"tool_calls": [{"index": number, **call(number, name, "")}]})
    rest = [arguments for _, arguments in tools]
    while any(rest):
        for number, arguments in enumerate(rest):
            if arguments:
                delta = {"index": number, "function": {"arguments": arguments[:5]}}
                yield chunk(params, {"tool_calls": [delta]})
                rest[number] = arguments[5:]
    for index in choices:
        yield chunk(params, {}, index, finish)
    if counted(params):
        yield usage_chunk(params, usage)


def chat(text=TEXT, tools=(), refusal=None, finish=None, usage=USAGE):
    """A script for a chat completion, streamed if the request asks for that."""
    def script(request):
        params = request.json
        if params.get("stream"):
            return stream(*map(event, chunks(params, text, tools, refusal, finish, usage)))
        message = {"role": "assistant", "content": None if tools or refusal else text,
                   "refusal": refusal, "annotations": []}
        if tools:
            message["tool_calls"] = [call(number, *tool) for number, tool in enumerate(tools)]
        reason = finish or ("tool_calls" if tools else "stop")
        return buffered(completion(params, [
            {"index": index, "message": message, "logprobs": None, "finish_reason": reason}
            for index in range(params.get("n") or 1)], usage))

    return script


# Responses.

def response(request, text=TEXT):
    params = request.json
    part = {"type": "output_text", "text": text, "annotations": [], "logprobs": []}
    item = {"id": "msg_1", "type": "message", "role": "assistant", "status": "completed"}
    begun = {
        "id": "resp_provider", "object": "response", "created_at": CREATED, "status": "in_progress",
        "model": params["model"], "output": [], "usage": None, "error": None, "tools": [],
        "incomplete_details": None, "instructions": None, "metadata": {}, "tool_choice": "auto",
        "parallel_tool_calls": True, "temperature": 1.0, "top_p": 1.0}
    full = {**begun, "status": "completed", "output": [{**item, "content": [part]}], "usage": {
        "input_tokens": 19, "input_tokens_details": {"cached_tokens": 0}, "output_tokens": 23,
        "output_tokens_details": {"reasoning_tokens": 0}, "total_tokens": 42}}
    if not params.get("stream"):
        return buffered(full)
    place = {"item_id": "msg_1", "output_index": 0, "content_index": 0}
    events = [
        ("response.created", {"response": begun}),
        ("response.in_progress", {"response": begun}),
        ("response.output_item.added", {"output_index": 0, "item": {**item, "content": []}}),
        ("response.content_part.added", {**place, "part": {**part, "text": ""}}),
        *(("response.output_text.delta", {**place, "delta": word, "logprobs": []})
          for word in words(text)),
        ("response.output_text.done", {**place, "text": text, "logprobs": []}),
        ("response.content_part.done", {**place, "part": part}),
        ("response.output_item.done", {"output_index": 0, "item": full["output"][0]}),
        ("response.completed", {"response": full})]
    return stream(*(event({"type": name, "sequence_number": number, **value}, name)
                    for number, (name, value) in enumerate(events)), done=False)


# Other endpoints.

def embeddings(request):
    params = request.json
    given = params["input"] if isinstance(params["input"], list) else [params["input"]]
    values = [(0.5, -0.25, len(str(text)) / 1024) for text in given]
    if params.get("encoding_format") == "base64":
        values = [base64.b64encode(struct.pack("<3f", *value)).decode() for value in values]
    return buffered({
        "object": "list", "model": params["model"],
        "data": [{"object": "embedding", "index": index, "embedding": value}
                 for index, value in enumerate(values)],
        "usage": {"prompt_tokens": 8, "total_tokens": 8}})


def named_model(name):
    return {"id": name, "object": "model", "created": CREATED, "owned_by": "openai"}


PNG = base64.b64decode("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGA"
                       "WjR9awAAAABJRU5ErkJggg==")
SPEECH = bytes(range(256)) * 400
IMAGE = {
    "created": CREATED, "data": [{"b64_json": base64.b64encode(PNG).decode()}],
    "usage": {"total_tokens": 100, "input_tokens": 50, "output_tokens": 50,
              "input_tokens_details": {"text_tokens": 10, "image_tokens": 40}}}


def default_response(request):
    """The response that the real provider would send."""
    path = request.path.removeprefix("/v1")
    if request.method == "POST" and path in POSTS:
        return POSTS[path](request)
    if path == "/models":
        return buffered({"object": "list", "data": [named_model("gpt-4.1"), named_model("o3")]})
    if path.startswith("/models/"):
        return buffered(named_model(path.removeprefix("/models/")))
    if path == "/realtime" and request.value("upgrade"):
        return REALTIME
    return error(404, f"Invalid URL ({request.method} {request.target})")


POSTS = {
    "/chat/completions": chat(),
    "/responses": response,
    "/embeddings": embeddings,
    "/images/generations": lambda request: buffered(IMAGE),
    "/audio/transcriptions": lambda request: buffered({
        "text": "What was said.", "usage": {"type": "tokens", "input_tokens": 14,
                                            "output_tokens": 4, "total_tokens": 18}}),
    "/audio/speech": lambda request: [
        head(kind="audio/mpeg"), *(http_chunk(SPEECH[at:at + 1000])
                                   for at in range(0, len(SPEECH), 1000)), LAST],
}
