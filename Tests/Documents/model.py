"""A fake model provider on port 11434 that returns the responses shown in the documentation."""

import json
import os
import re
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

COUNT = "One, two, three, four, five."


def about(kind, model):
    return {"id": "chatcmpl-7", "object": kind, "created": 1_795_000_000, "model": model}


class Provider(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self._complete({"object": "list", "data": [{"id": "gpt-4.1", "object": "model", "owned_by": "openai"}]})

    def do_POST(self):
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        counts = "Count" in str(asked["messages"][-1]["content"])
        text, used = (COUNT, (10, 10)) if counts else ("Hello there.", (10, 3))
        usage = {"prompt_tokens": used[0], "completion_tokens": used[1], "total_tokens": sum(used)}
        if asked.get("stream"):
            return self._stream(asked["model"], text, usage)
        message = {"role": "assistant", "content": text}
        self._complete({**about("chat.completion", asked["model"]), "choices": [
            {"index": 0, "message": message, "finish_reason": "stop"}], "usage": usage})

    def _complete(self, content):
        body = json.dumps(content, separators=(",", ":")).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def _stream(self, model, text, usage):
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Connection", "close")
        self.end_headers()
        common = about("chat.completion.chunk", model)
        for piece in re.findall(r"^|,| ?\w+|\.", text):
            self._event({**common, "choices": [{"index": 0, "delta": {"content": piece}, "finish_reason": None}]})
            # A test holds the stream here until its client has disconnected.
            while piece == " two" and os.path.exists(f"{os.environ['SCRATCH']}/hold"):
                time.sleep(0.02)
        self._event({**common, "choices": [{"index": 0, "delta": {}, "finish_reason": "stop"}]})
        self._event({**common, "choices": [], "usage": usage})
        self.wfile.write(b"data: [DONE]\n\n")
        self.close_connection = True

    def _event(self, content):
        self.wfile.write(f"data: {json.dumps(content, separators=(',', ':'))}\n\n".encode())
        self.wfile.flush()

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", 11434), Provider).serve_forever()
