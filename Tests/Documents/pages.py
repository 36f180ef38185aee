"""Runs the shell commands in the documentation and checks their output."""

import contextlib
import fcntl
import functools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import textwrap
from dataclasses import dataclass

from testbed import PROGRAMS, ROOT

# Seconds after which a shell counts as hung.
TIMEOUT = 400
BLOCK = re.compile(r"^ *```(sh|console|python|js)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
# A command with its continuation lines, followed by its output.
PROMPT = re.compile(r"^\$ (.*(?:\n> .*)*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
# Output that differs between runs.
VOLATILE_OUTPUT = {r"\d{4}-\d\d-\d\dT\d\d:\d\d:[\d.]+Z": "<time>", r"\b([0-9a-f]{32,}|[0-9A-F]{32})\b": "<hash>"}

# The substitution for pages that start a program in the foreground and continue in another terminal.
SERVE = {".build/unoptimised/": "serve .build/unoptimised/"}


@dataclass
class Command:
    # The path, or "PATH#Heading".
    page: str
    line: int
    text: str
    # The expected output, or None if the page shows none.
    printed: str | None = None

    def __str__(self):
        return f"{self.page}:{self.line}: {self.text}"


def commands(page):
    """Returns the runnable code blocks of a page, or of one `##` section if `page` is "PATH#Heading"."""
    path, _, heading = page.partition("#")
    text = (ROOT / path).read_text(encoding="utf-8")
    for block in BLOCK.finditer(text, *_section(text, heading)):
        kind, body = block[1], textwrap.dedent(block[2])
        line = text.count("\n", 0, block.start(2)) + 1
        if kind == "console":
            for prompt in PROMPT.finditer(body):
                place = line + body.count("\n", 0, prompt.start())
                yield Command(page, place, prompt[1].replace("\n> ", "\n"), prompt[2])
        else:
            yield Command(page, line, body.rstrip("\n") if kind == "sh" else f"{kind} <<'END'\n{body}END")


def _section(text, heading):
    """Returns the start and end offsets of a `##` section, or of the whole text if `heading` is empty."""
    if not heading:
        return 0, len(text)
    start = text.index(f"\n## {heading}\n") + 1
    end = text.find("\n## ", start)
    return start, len(text) if end < 0 else end


@functools.cache
def isolation_prefix():
    """Returns a command prefix that isolates ports and child processes in namespaces, if permitted."""
    for options in ([], ["--map-root-user"]):
        command = ["unshare", *options, "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                   "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        if subprocess.run([*command, "true"], capture_output=True, check=False).returncode == 0:
            return command
    return []


@contextlib.contextmanager
def fixed_ports():
    """Pages use fixed ports. Without network namespaces, concurrent jobs take turns with a file lock."""
    with open(ROOT / ".build/documents.lock", "w") as lock:
        if not isolation_prefix():
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def run_pages(test, pages, before="", after="", substitutions=None, placeholders=None):
    """Runs all commands of a page in one shell with its own network, and compares what they print.

    The shell starts in a copy of the repository in which nothing is built, so a page must make what it runs.

    - pages: a path, or a dictionary from several paths to the commands to run before each of them.
      "PATH#Heading" selects one `##` section.
    - before, after: commands to run first and last. They can use the functions of shell_helpers.sh.
    - substitutions: text in the commands, and what to run instead.
    - placeholders: patterns for output that differs between runs, and their placeholders.
    """
    preparations = {pages: ""} if isinstance(pages, str) else dict(pages)
    names = ", ".join(preparations)
    found = [command for page in preparations for command in commands(page)]
    script = ["set -eu", 'cd "$SCRATCH/checkout"', ". Tests/Documents/shell_helpers.sh", before]
    for number, command in enumerate(found):
        script += [preparations.pop(command.page, ""), shell_step(number, command, substitutions)]
    script += [_marker(len(found)), after]

    status, *outputs = _run_isolated("\n".join(script))
    if status != 0:
        last = found[len(outputs) - 2] if 2 <= len(outputs) <= len(found) + 1 else None
        test.fail(f"{last or f'{names}: before or after its commands'}\nexited with {status}:\n{outputs[-1]}")
    for command, output in zip(found, outputs[1:-1], strict=True):
        if command.printed is not None:
            with test.subTest(str(command)):
                if difference := compare(command.printed, output, placeholders):
                    test.assertEqual(*difference)


def shell_step(number, command, substitutions=None):
    """Returns the lines that run a command in a script for `run_shell`."""
    text = command.text
    for old, new in (substitutions or {}).items():
        text = text.replace(old, new)
    # Console blocks may show failing commands.
    return f"{_marker(number)}\n" + (text if command.printed is None else f"set +e\n{text}\nset -e")


def _marker(number):
    return f"printf '\\n@@@ {number}\\n'"


def run_shell(script, prefix, variables, timeout=TIMEOUT):
    """Returns the shell's exit status, and its output before the first command and after each one.

    `prefix` is a command that runs the shell, and `variables` are added to its environment.
    """
    with tempfile.TemporaryFile("w+") as output:
        shell = subprocess.Popen([*prefix, "bash", "-c", script], cwd=ROOT, env={**os.environ, **variables},
                                 stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(timeout)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
        output.seek(0)
        return shell.wait(), *re.split(r"\n@@@ \d+\n", output.read())


def _create_checkout(folder):
    """Fills a folder with links to the repository's files and to the installed tools, but not to the programs."""
    (folder / ".build").mkdir(parents=True)
    # Scripts find the repository from their own path, and must not build into the real one.
    shutil.copytree(ROOT / "scripts", folder / "scripts")
    for pattern in ("[!.]*", ".build/tools", ".build/venv*", ".build/models"):
        for path in ROOT.glob(pattern):
            if not (link := folder / path.relative_to(ROOT)).exists():
                link.symlink_to(path)


def _run_isolated(script):
    with fixed_ports(), tempfile.TemporaryDirectory(prefix="documents-") as folder:
        # Hide curl's progress meter, as on a terminal.
        pathlib.Path(folder, ".curlrc").write_text("silent\n")
        _create_checkout(pathlib.Path(folder, "checkout"))
        return run_shell(script, isolation_prefix(), {
            "SCRATCH": folder, "CURL_HOME": folder, "HOME": folder,
            "PROGRAMS": str(PROGRAMS.absolute()), "PYTHONPATH": str(ROOT / "Tests/Support/python")})


def compare(expected, printed, placeholders=None):
    """Returns None if the non-empty lines match, or else both texts. `…` in the page matches anything."""
    expected, printed = ("\n".join(line.rstrip() for line in text.splitlines() if line.strip())
                         for text in (expected, printed))
    for pattern, name in {**VOLATILE_OUTPUT, **(placeholders or {})}.items():
        expected, printed = (re.sub(pattern, name, text) for text in (expected, printed))
    matches = re.fullmatch(".*".join(map(re.escape, expected.split("…"))), printed, re.DOTALL)
    return None if matches else (expected, printed)
