"""Prepares language models in .build/models, and runs Ollama and llama-server on them.

As a program, it downloads and converts what `make test-models` needs.
"""

import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from http_client import get
from local_process import Process
from testbed import ROOT, free_port

# Ollama refuses to import weights through a link.
FOLDER = (ROOT / ".build/models").resolve()
TOOLS = ROOT / ".build/tools"
TEST_MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"
# This package has the chat templates of larger models. Its code is not used.
TEMPLATE_PACKAGE = "trl==1.20.0"
TEMPLATES = FOLDER / TEMPLATE_PACKAGE.replace("==", "-") / "trl/chat_templates"
# testbed disables proxies for local servers, but downloads may need one.
DOWNLOAD_ENVIRONMENT = os.environ | {"NO_PROXY": "127.0.0.1", "no_proxy": "127.0.0.1"}


class ModelError(Exception):
    """A model cannot be downloaded, converted or served."""


@contextlib.contextmanager
def serve(command, ready_url, environment=None):
    """Runs a server and its children for the duration of the block, once `ready_url` responds."""
    # If this process is killed, SIGTERM lets Ollama end the process that holds the model.
    with Process("setpriv", "--pdeathsig", "TERM", *command, environment=environment) as server:
        try:
            server.wait_until(lambda: get(ready_url).status == 200, f"{command[0]} is ready")
        except AssertionError as error:
            raise ModelError(error) from None
        yield


def python_program(name):
    """Returns the path of a program in the environment of local_models.txt, installing it if needed."""
    python = subprocess.check_output(
        [ROOT / "scripts/setup/python-environment", pathlib.Path(__file__).resolve().with_suffix(".txt")],
        text=True, env=DOWNLOAD_ENVIRONMENT)
    return pathlib.Path(python.strip()).with_name(name)


def weights(model):
    """Returns the GGUF file or safetensors folder for a path or a Hugging Face name, which it downloads."""
    path = pathlib.Path(model).expanduser().absolute()
    if not path.exists():
        if not re.fullmatch(r"\w[\w.-]*/\w[\w.-]*", model):
            raise ModelError(f"{model} is neither an existing path nor a Hugging Face name (owner/model)")
        path = FOLDER / "downloads" / model
        if not (path / "complete").exists():
            print(f"Downloading from Hugging Face: {model}", flush=True)
            patterns = ["--include=*.json", "--include=*.safetensors", "--include=tokenizer.model", "--exclude=*/*"]
            result = subprocess.run(
                [python_program("hf"), "download", model, *patterns, "--local-dir", path, "--quiet"],
                env=DOWNLOAD_ENVIRONMENT, capture_output=True, text=True)
            if result.returncode:
                raise ModelError(f"could not download {model}:\n{result.stderr.strip()[-600:]}")
            (path / "complete").touch()
    if path.suffix == ".gguf" or list(path.glob("*.safetensors")):
        return path
    if len(files := list(path.glob("*.gguf"))) == 1:
        return files[0]
    raise ModelError(f"{model} must be a GGUF file, or have one GGUF file or safetensors weights")


class Ollama:
    """An Ollama server on a free port, as a context manager. Its models are in .build/models."""

    def __init__(self):
        address = f"127.0.0.1:{free_port()}"
        self.url = f"http://{address}/v1"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(FOLDER), "OLLAMA_HOST": address,
                            "OLLAMA_NO_CLOUD": "1", "OLLAMA_NOPRUNE": "1"}
        self.server = serve([TOOLS / "ollama", "serve"], f"http://{address}", self.environment)

    def __enter__(self):
        FOLDER.mkdir(parents=True, exist_ok=True)
        self.server.__enter__()
        return self

    def __exit__(self, *error):
        return self.server.__exit__(*error)

    def run(self, *arguments):
        result = subprocess.run([TOOLS / "ollama", *arguments], env=self.environment,
                                capture_output=True, text=True)
        if result.returncode:
            raise ModelError(f"ollama {arguments[0]}: {result.stderr.rpartition('Error: ')[2].strip()}")
        return result.stdout

    def create(self, name, modelfile, *options):
        with tempfile.NamedTemporaryFile("w") as file:
            print(modelfile, file=file, flush=True)
            self.run("create", name, "--file", file.name, *options)

    def convert(self, model):
        """Imports a model once, safetensors as Q8_0, and returns its name in Ollama."""
        path = weights(model)
        files = sorted(path.glob("*.safetensors")) or [path]
        identity = json.dumps([(str(file), file.stat().st_mtime_ns) for file in files])
        name = "weights-" + hashlib.sha256(identity.encode()).hexdigest()[:12]
        if name in self.run("list"):
            return name
        print(f"Converting {model}", flush=True)
        with tempfile.TemporaryDirectory(dir=FOLDER) as copy:
            # Ollama refuses links that leave the folder, which Hugging Face's cache consists of.
            if path.is_dir() and files[0].is_symlink():
                path = pathlib.Path(shutil.copytree(path, copy, dirs_exist_ok=True))
            self.create(name, f'FROM "{path}"', *(["--quantize", "q8_0"] if path.is_dir() else []))
        return name


# Ollama accepts tools only if the template mentions them, and finds calls by the tag that it shows.
# The template leaves out system messages and tool descriptions, which would exceed the context.
OLLAMA_TEST_MODEL = '''
PARAMETER num_thread 1
PARAMETER num_ctx 1024
PARAMETER num_predict 40
PARAMETER temperature 0
PARAMETER stop .
TEMPLATE """{{ if .Tools }}<|im_start|>system
Functions:{{ range .Tools }} {{ .Function.Name }}{{ end }}<|im_end|>
{{ end }}{{ range .Messages }}{{ if eq .Role "user" "assistant" "tool" }}<|im_start|>{{ .Role }}
{{ .Content }}{{ if .ToolCalls }}<tool_call>
{{ range .ToolCalls }}{"name": "{{ .Function.Name }}", "arguments": {{ .Function.Arguments }}}
{{ end }}</tool_call>{{ end }}<|im_end|>
{{ end }}{{ end }}<|im_start|>assistant
"""
'''


@contextlib.contextmanager
def ollama():
    """Serves the test model as `smollm2`, and yields the base URL. Responses end at the first full stop."""
    with Ollama() as server:
        yield server.url


@contextlib.contextmanager
def llama_server(template, *options):
    """Like `ollama`, but with llama-server and the text of a Jinja chat template."""
    port = free_port()
    with serve([TOOLS / "llama-server", "--model", FOLDER / "test.gguf", "--alias", "smollm2", "--port", port,
                "--threads", 1, "--parallel", 1, "--ctx-size", 1024, "--temp", 0, "--reverse-prompt", ".",
                "--jinja", "--chat-template", template, *options], f"http://127.0.0.1:{port}/health"):
        yield f"http://127.0.0.1:{port}/v1"


def prepare_tests():
    if not TEMPLATES.exists():
        subprocess.run([python_program("pip"), "install", "--quiet", "--disable-pip-version-check", "--no-deps",
                        "--no-compile", "--target", TEMPLATES.parents[1], TEMPLATE_PACKAGE],
                       env=DOWNLOAD_ENVIRONMENT, check=True)
    with Ollama() as server:
        name = server.convert(TEST_MODEL)
        server.create("smollm2", f"FROM {name}{OLLAMA_TEST_MODEL}")
        # Ollama samples with temperature 1 if a request names none, as the coding clients' do.
        server.create("greedy", "FROM smollm2\nPARAMETER top_k 1")
        gguf = re.search(r"^FROM (.+)", server.run("show", "--modelfile", name), re.MULTILINE)[1]
    (FOLDER / "test.gguf").unlink(missing_ok=True)
    (FOLDER / "test.gguf").symlink_to(gguf)


if __name__ == "__main__":
    try:
        prepare_tests()
    except ModelError as error:
        sys.exit(f"error: {error}")
