#!/bin/sh
# openai 3.76.1 (Python) fails on a valid event stream: once an event has carried an `id`, a comment
# followed by a blank line is dispatched as an event with empty data. The HTML standard dispatches
# nothing when the data buffer is empty. The same stream works without the id or the blank line.
#
# Output seen:
#   id, comment, blank line: JSONDecodeError
#   id, comment: ab
#   comment, blank line: ab
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
python3 -m venv "$folder/venv"
"$folder/venv/bin/pip" install --quiet openai==3.76.1
"$folder/venv/bin/python" - <<'PYTHON'
import json

import httpx2
import openai


def event(text):
    return "data: " + json.dumps({"choices": [{"index": 0, "delta": {"content": text}}]}) + "\n\n"


def read(body):
    response = httpx2.Response(200, headers={"content-type": "text/event-stream"}, text=body)
    http = httpx2.Client(transport=httpx2.MockTransport(lambda _: response))
    client = openai.OpenAI(api_key="unused", base_url="http://localhost/v1", http_client=http)
    try:
        stream = client.chat.completions.create(model="m", messages=[], stream=True)
        return "".join(chunk.choices[0].delta.content for chunk in stream)
    except json.JSONDecodeError:
        return "JSONDecodeError"


for name, first, comment, expected in [
        ("id, comment, blank line", "id: 1\n", ": idle\n\n", "JSONDecodeError"),
        ("id, comment", "id: 1\n", ": idle\n", "ab"),
        ("comment, blank line", "", ": idle\n\n", "ab")]:
    seen = read(first + event("a") + comment + event("b") + "data: [DONE]\n\n")
    print(f"{name}: {seen}")
    assert seen == expected
PYTHON
