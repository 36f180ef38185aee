"""A strict parser for Anthropic's event streams."""

import json


def parse(events):
    """Validates a stream and returns its `(blocks, stop reason, usage)`.

    A block is `("text", text)` or `("tool_use", name, input)`. Blocks must not overlap.
    """
    events = [event for event in events if event.name != "ping"]
    values = [event.json for event in events]
    for event, value in zip(events, values, strict=True):
        assert event.name == value["type"], (event.name, value)
    start, *middle, delta, stop = values
    check_start(start)
    blocks = []
    while middle:
        blocks.append(block(middle, len(blocks)))
    assert delta["type"] == "message_delta", delta
    assert set(delta["delta"]) >= {"stop_reason", "stop_sequence"}, delta
    assert stop == {"type": "message_stop"}, stop
    return blocks, delta["delta"]["stop_reason"], delta["usage"]


def check_start(start):
    assert start["type"] == "message_start", start
    message = start["message"]
    assert message["type"] == "message" and message["role"] == "assistant", message
    assert message["content"] == [] and message["id"], message
    assert message["stop_reason"] is None and message["stop_sequence"] is None, message
    assert all(type(message["usage"][name]) is int
               for name in ("input_tokens", "output_tokens")), message


def block(values, index):
    """Removes the first content block from `values` and returns it."""
    start = values.pop(0)
    assert start["type"] == "content_block_start" and start["index"] == index, start
    kind, deltas = start["content_block"]["type"], []
    while values[0]["type"] == "content_block_delta":
        delta = values.pop(0)
        assert delta["index"] == index, delta
        deltas.append(delta["delta"])
    end = values.pop(0)
    assert end == {"type": "content_block_stop", "index": index}, end
    if kind == "text":
        assert start["content_block"]["text"] == "", start
        assert all(delta["type"] == "text_delta" for delta in deltas), deltas
        return "text", "".join(delta["text"] for delta in deltas)
    assert kind == "tool_use" and start["content_block"]["input"] == {}, start
    assert start["content_block"]["id"] and start["content_block"]["name"], start
    assert all(delta["type"] == "input_json_delta" for delta in deltas), deltas
    text = "".join(delta["partial_json"] for delta in deltas)
    return "tool_use", start["content_block"]["name"], json.loads(text or "{}")
