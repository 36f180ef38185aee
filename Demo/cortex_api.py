"""Usage: cortex_api.py [MODEL], which `make demo-cortex` runs.

Runs a local model in Ollama with cortex-api in front of it, and chats with it through the openai SDK.
MODEL is a Hugging Face name, a folder or a GGUF file. Without a terminal, it asks two fixed questions.
"""

import contextlib
import os
import pathlib
import signal
import socket
import sys

import openai

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "Tests/Support/python"))

from local_models import ModelError, Ollama, serve
from testbed import PROGRAMS, free_port

DEFAULT_MODEL = "HuggingFaceTB/SmolLM2-360M-Instruct"
QUESTIONS = ["What is the capital of France?", "Which river flows through that city?"]


def available_port(preferred):
    """Returns the preferred port if it is free, and another otherwise."""
    with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", preferred)):
        return preferred
    return free_port()


def questions():
    if not sys.stdin.isatty():
        for question in QUESTIONS:
            print(f"\nyou> {question}")
            yield question
        return
    print("Type a message. Ctrl-D or Ctrl-C stops both servers.")
    with contextlib.suppress(EOFError):
        while True:
            if question := input("\nyou> ").strip():
                yield question
    print()


def reply(client, messages):
    """Prints the model's reply as it arrives, and returns its text."""
    print("model> ", end="", flush=True)
    text = ""
    try:
        with client.chat.completions.create(
                model="local", messages=messages, max_tokens=400, temperature=0, stream=True) as stream:
            for chunk in stream:
                for choice in chunk.choices:
                    piece = choice.delta.content or ""
                    print(piece, end="", flush=True)
                    text += piece
    finally:
        print()
    return text


def main(model=DEFAULT_MODEL):
    with Ollama() as ollama:
        # Ollama's threads wait for each other actively, so leave cores for the other processes.
        threads = max(1, len(os.sched_getaffinity(0)) // 2)
        modelfile = f"FROM {ollama.convert(model)}\nPARAMETER num_thread {threads}"
        if model == DEFAULT_MODEL:
            # This model rambles when it samples. Greedy decoding gives the responses that the pages show.
            modelfile += "\nPARAMETER top_k 1"
        ollama.create("local", modelfile)
        port = available_port(8080)
        url = f"http://127.0.0.1:{port}"
        environment = {"OPENAI_BASE_URL": ollama.url, "UPSTREAM_PROFILE": "ollama",
                       "ADDRESS": f"127.0.0.1:{port}", "MONITOR_ADDRESS": f"127.0.0.1:{available_port(8081)}"}
        with serve([PROGRAMS.absolute() / "cortex-api"], f"{url}/readyz", environment):
            print(f'cortex-api serves {model} as "local" at {url}/v1')
            client = openai.OpenAI(base_url=f"{url}/v1", api_key="unused")
            messages = []
            for question in questions():
                messages.append({"role": "user", "content": question})
                messages.append({"role": "assistant", "content": reply(client, messages)})


if __name__ == "__main__":
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, signal.default_int_handler)
    try:
        main(*sys.argv[1:])
    except KeyboardInterrupt:
        print()
    except (ModelError, openai.APIError) as error:
        sys.exit(f"error: {error}")
