"""A fake model provider on port 11434 that returns the responses shown in the documentation."""

import json
import re
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def about(kind, model):
    return {"id": "chatcmpl-7", "object": kind, "created": 1_795_000_000, "model": model}


class Provider(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self._complete({"object": "list", "data": [{"id": "gpt-4.1", "object": "model", "owned_by": "openai"}]})

    def do_POST(self):
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path != "/v1/chat/completions":
            return self._complete({"error": {"message": "404 page not found"}}, 404)
        # Like the model of `make demo-cortex`.
        if asked["model"] == "local" and asked.get("tools"):
            return self._complete({"error": {"message": "local does not support tools"}}, 400)
        is_question = "capital of France" in str(asked["messages"])
        text = "The capital of France is Paris." if is_question else "Hello! How can I help you today?"
        usage = {"prompt_tokens": 12, "completion_tokens": 10, "total_tokens": 22}
        if asked.get("stream"):
            return self._stream(asked["model"], text, usage)
        message = {"role": "assistant", "content": text}
        self._complete({**about("chat.completion", asked["model"]), "choices": [
            {"index": 0, "message": message, "finish_reason": "stop"}], "usage": usage})

    def _complete(self, content, status=200):
        body = json.dumps(content, separators=(",", ":")).encode()
        self.send_response(status)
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
        for piece in re.findall(r"^| ?\w+|\W", text):
            self._event({**common, "choices": [{"index": 0, "delta": {"content": piece}, "finish_reason": None}]})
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
