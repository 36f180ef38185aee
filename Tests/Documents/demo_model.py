"""Runs the scripted provider on Ollama's port, with the responses that the documentation shows."""

import signal
import sys

from testbed import ROOT

sys.path.append(str(ROOT / "Tests/Cortex/Clients"))
import shapes
from provider import Provider


class DemoModel(Provider):
    def script(self, request):
        if request.method == "GET":
            return shapes.default_response
        if request.path != "/v1/chat/completions":
            return shapes.error(404, "404 page not found")
        params = request.json
        # Like the model of `make demo-cortex`.
        if params["model"] == "local" and params.get("tools"):
            return shapes.error(400, "local does not support tools")
        is_question = "capital of France" in str(params["messages"])
        text = "The capital of France is Paris." if is_question else "Hello! How can I help you today?"
        if params.get("stream"):
            return shapes.chat(text)
        # Ollama's message has no further fields.
        return shapes.buffered(shapes.completion(params, [
            {"index": 0, "message": {"role": "assistant", "content": text}, "finish_reason": "stop"}]))


if __name__ == "__main__":
    DemoModel(port=11434)
    signal.pause()
