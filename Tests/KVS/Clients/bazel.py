"""A workspace that real Bazel builds without a network.

As a program, it writes the requests of two builds to bazel_requests.json, which test_bazel.py replays:

    scripts/setup/tools bazel && PYTHONPATH=Tests/Support/python python3 Tests/KVS/Clients/bazel.py
"""

import base64
import http.server
import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading

from testbed import ROOT, TIMEOUT, free_port

RECORDING = pathlib.Path(__file__).with_name("bazel_requests.json")
BAZEL = (ROOT / ".build/tools/bazel").resolve()
# Bazel would download these for its built-in tools, which this workspace does not use.
MODULES = ("apple_support", "buildozer", "platforms", "protobuf", "rules_cc", "rules_java", "rules_license", "rules_python",
           "rules_shell", "zlib")
RULES = """
def _step(ctx):
    declare = ctx.actions.declare_directory if ctx.attr.is_directory else ctx.actions.declare_file
    output = declare(ctx.label.name + ".out")
    inputs = "find -L " + " ".join([file.path for file in ctx.files.srcs]) + " -type f | sort | xargs cat"
    target = "$0/sub/file; echo second >$0/other; echo to stderr >&2" if ctx.attr.is_directory else "$0"
    prepare = "mkdir -p $0/sub; " if ctx.attr.is_directory else ""
    ctx.actions.run(executable = "/bin/sh", arguments = ["-c", prepare + inputs + " >" + target, output.path],
                    inputs = ctx.files.srcs, outputs = [output], use_default_shell_env = True)
    return DefaultInfo(files = depset([output]))

step = rule(_step, attrs = {"srcs": attr.label_list(allow_files = True), "is_directory": attr.bool()})
"""


class Workspace:
    """A chain of actions. Each appends its source file to the previous output. The second makes a directory."""

    def __init__(self, actions, source_bytes=10):
        self.temporary = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        self.root, self.actions = pathlib.Path(self.temporary.name), actions
        self.folder = self.root / "workspace"
        self.folder.mkdir()
        # conda's build of Bazel needs its libraries to start an action.
        (self.folder / "lib").symlink_to(BAZEL.parents[1] / "lib")
        targets = ['load(":rules.bzl", "step")', 'platform(name = "host")']
        for number in range(actions):
            self.edit(number, f"{number}\n".rjust(source_bytes, "."))
            sources = [f":step{number - 1}"] * (number > 0) + [f"{number}.txt"]
            targets.append(f'step(name = "step{number}", srcs = {json.dumps(sources)}, is_directory = {number == 1})')
        for name, text in {"MODULE.bazel": "", "rules.bzl": RULES, "BUILD": "\n".join(targets)}.items():
            (self.folder / name).write_text(text)
        for name in MODULES:
            (self.root / name).mkdir()
            (self.root / name / "MODULE.bazel").write_text(f'module(name = "{name}")')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.run("shutdown")
        self.temporary.cleanup()

    def edit(self, number, text):
        (self.folder / f"{number}.txt").write_text(text)

    def run(self, *arguments):
        prefix = BAZEL.parents[1]
        environment = {"PATH": os.environ["PATH"], "HOME": self.root, "USER": "test", "JAVA_HOME": prefix / "lib/jvm",
                       "LD_LIBRARY_PATH": prefix / "lib"}
        done = subprocess.run([BAZEL, f"--output_user_root={self.root}/bazel", *arguments], cwd=self.folder, env=environment,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT, check=False)
        if done.returncode:
            raise AssertionError(f"bazel {arguments[0]} ended with {done.returncode}:\n{done.stdout}")
        return done.stdout

    def build(self, cache, retries=0):
        """Builds from scratch, as a new machine would. Returns the number of cache hits, and the last output.

        Raises AssertionError if Bazel warns, or has lost an input and needs more retries.
        """
        modules = [f"--override_module={name}={self.root / name}" for name in MODULES]
        modules += ["--registry=file:///nowhere", "--incompatible_autoload_externally="]
        self.run("clean", *modules)
        target = f"step{self.actions - 1}"
        output = self.run(
            "build", f"//:{target}", *modules, "--host_platform=//:host", "--platforms=//:host", "--spawn_strategy=local",
            "--action_env=LD_LIBRARY_PATH=lib", f"--remote_cache={cache}",
            f"--experimental_remote_cache_eviction_retries={retries}")
        if "WARNING" in output and not retries:
            raise AssertionError(output)
        hits = re.search(r"(\d+) remote cache hit", output.rpartition("retrying the build")[2])
        return int(hits[1]) if hits else 0, (self.folder / f"bazel-bin/{target}.out").read_text()


def record():
    values, requests = {}, []

    class Cache(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def respond(self, status, content, **request):
            requests.append({"method": self.command, "path": self.path, "status": status, **request})
            self.send_response(status)
            self.send_header("Content-Length", len(content))
            self.end_headers()
            self.wfile.write(content)

        def do_GET(self):
            self.respond(200 if self.path in values else 404, values.get(self.path, b""))

        def do_PUT(self):
            values[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
            self.respond(200, b"", body=base64.b64encode(values[self.path]).decode())

    server = http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), Cache)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    builds = {}
    with Workspace(10) as workspace:
        for name in "store", "repeat":
            workspace.build(f"http://127.0.0.1:{server.server_port}/bazel")
            builds[name] = ",\n".join(map(json.dumps, requests))
            requests.clear()
    RECORDING.write_text("{" + ",\n".join(f'"{name}": [\n{lines}]' for name, lines in builds.items()) + "}\n")


if __name__ == "__main__":
    record()
