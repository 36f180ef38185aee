"""The provider's side of a realtime session: events as JSON over a WebSocket."""

import itertools
import json

from websockets.frames import Opcode
from websockets.server import ServerProtocol

USAGE = {
    "total_tokens": 37, "input_tokens": 25, "output_tokens": 12,
    "input_token_details": {"cached_tokens": 0, "text_tokens": 25, "audio_tokens": 0},
    "output_token_details": {"text_tokens": 12, "audio_tokens": 0},
}


def select_subprotocol(_, offered):
    """Like OpenAI, selects "realtime" if offered, and never a subprotocol with an API key."""
    return "realtime" if "realtime" in offered else None


async def serve_session(connection):
    """Serves a WebSocket on the connection until either side closes it.

    The text message "close CODE" makes the provider close with that code. Binary messages are
    echoed.
    """
    protocol = ServerProtocol(select_subprotocol=select_subprotocol, max_size=None)
    # Give the sans-I/O protocol the request head exactly as it arrived.
    protocol.receive_data(connection.request.head + b"\r\n\r\n")
    request = protocol.events_received()[0]
    protocol.send_response(protocol.accept(request))
    session = Session(protocol)
    if protocol.state.name == "OPEN":
        session.send_event("session.created", session={"type": "realtime", "model": "gpt-realtime"})
    while True:
        for data in protocol.data_to_send():
            if data:
                await connection.write(data)
            else:
                connection.finish()
                connection.transport.close()
                return await connection.receive()
        if not connection.buffer:
            await connection.receive()
        protocol.receive_data(connection.take(len(connection.buffer)))
        for frame in protocol.events_received():
            session.take(frame)


class Session:
    """Responds to the client's events."""

    def __init__(self, protocol):
        self.protocol = protocol
        self.numbers = itertools.count()
        self.message, self.opcode = b"", None

    def send_event(self, kind, **more):
        event = {"type": kind, "event_id": f"event_{next(self.numbers)}", **more}
        self.protocol.send_text(json.dumps(event).encode())

    def take(self, frame):
        if frame.opcode in (Opcode.TEXT, Opcode.BINARY):
            self.message, self.opcode = b"", frame.opcode
        elif frame.opcode != Opcode.CONT:
            return
        self.message += frame.data
        if not frame.fin:
            return
        if self.opcode == Opcode.BINARY:
            self.protocol.send_binary(self.message)
        elif self.message.startswith(b"close "):
            self.protocol.send_close(int(self.message[6:]), "as you say")
        else:
            self.respond(json.loads(self.message))

    def respond(self, event):
        kind = event.get("type")
        if kind == "session.update":
            self.send_event("session.updated", session=event["session"])
        elif kind == "conversation.item.create":
            self.send_event("conversation.item.added", item={**event["item"], "id": "item_1"})
        elif kind == "response.create":
            response = {"id": "resp_1", "object": "realtime.response", "output": []}
            self.send_event("response.created", response={**response, "status": "in_progress"})
            for delta in ("Hello", " there", "."):
                self.send_event("response.output_text.delta", delta=delta, response_id="resp_1",
                                item_id="item_2", output_index=0, content_index=0)
            if event.get("response", {}).get("metadata") == {"end": "never"}:
                return
            self.send_event("response.done",
                            response={**response, "status": "completed", "usage": USAGE})
        else:
            self.send_event("error", error={
                "type": "invalid_request_error", "code": "invalid_value", "event_id": None,
                "message": f"Invalid value: '{kind}'.", "param": "type"})
