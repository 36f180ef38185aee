"""Shared benchmark helpers: ports, process CPU and memory from /proc, and result recording."""

import contextlib
import ctypes
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def wait_for_port(port, process, limit=20):
    end = time.monotonic() + limit
    while time.monotonic() < end:
        if process.poll() is not None:
            sys.exit(f"{process.args[0]} exited with {process.returncode}")
        try:
            socket.create_connection(("127.0.0.1", port), 0.2).close()
            return
        except OSError:
            time.sleep(0.02)
    process.terminate()
    sys.exit(f"nothing listens on port {port}")


def install(*commands):
    """Installs any of the commands that are missing."""
    os.environ["PATH"] += f":/usr/sbin:/usr/local/sbin:{ROOT}/.build/tools"
    if not all(map(shutil.which, commands)):
        subprocess.run([ROOT / "scripts/setup/tools", *commands], check=True)


def record(scenario, subject, peer=False, **figures):
    """Appends a measurement to the file that Benchmarks/all specifies, if any.

    `figures` maps names in FIGURES (report.py) to a sample or a list of samples, most important
    first. `peer` marks third-party software that ours is compared with.
    """
    if path := os.environ.get("BENCHMARK_RESULTS"):
        for name, samples in figures.items():
            samples = samples if isinstance(samples, (list, tuple)) else [samples]
            figures[name] = [float(f"{sample:.5g}") for sample in samples]
        with open(path, "a", encoding="utf-8") as file:
            print(json.dumps({"scenario": scenario, "subject": subject, "peer": peer,
                              "figures": figures}, ensure_ascii=False), file=file)


def interleave(subjects, rounds, measure):
    """Measures each subject once per round, in varying order, and returns the lists of results by name."""
    results = {name: [] for name in subjects}
    for number in range(rounds):
        names = list(subjects)
        for name in names[number % len(names):] + names[:number % len(names)]:
            results[name].append(measure(subjects[name]))
    return results


def cpu_seconds(pid):
    """The user and system time of a process, at the resolution of its CPU clock (nanoseconds)."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise ProcessLookupError(pid)
    return time.clock_gettime(clock.value)


class MeasuredProcess:
    """A process tree. CPU and memory are totals over all its processes."""

    def __init__(self, *command, env=None, log=None):
        self.log = open(log, "wb") if log else subprocess.DEVNULL
        self.process = subprocess.Popen(
            [str(word) for word in command], stdout=self.log, stderr=self.log,
            env={**os.environ, **(env or {})})

    def process_tree(self, read):
        """Yields `read(pid)` for each process that is still running."""
        found = [self.process.pid]
        for pid in found:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                yield read(pid)
                for children in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
                    found += map(int, children.read_text().split())

    @property
    def cpu(self):
        """Seconds of user and system time."""
        return sum(self.process_tree(cpu_seconds))

    def memory(self, *names):
        """Memory in MiB: resident and private, unless other /proc/PID/status fields are given."""
        totals = dict.fromkeys(names or ("VmRSS", "RssAnon"), 0)
        for text in self.process_tree(lambda pid: pathlib.Path(f"/proc/{pid}/status").read_text()):
            table = dict(line.split(":", 1) for line in text.splitlines())
            for name in totals:
                totals[name] += int(table[name].split()[0]) / 1024
        return tuple(totals.values())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
