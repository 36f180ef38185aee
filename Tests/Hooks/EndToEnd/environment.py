"""Provides a cluster of real kubelets in which both hooks are installed.

It uses kind if Docker is running, and Linux namespaces otherwise. To keep one cluster while you work on scenarios:

    environment.py --keep DIR    # runs until Ctrl-C
    run.py --attach DIR          # as often as you like; it installs the current programs and manifests first
    DIR/kubectl.sh get pods --all-namespaces
"""

import argparse
import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import sys
import tempfile

from commands import ROOT, CommandError, run
from installation import HOOKS, STORES
from kind import KindCluster
from namespace_cluster.backend import NamespaceCluster

BACKENDS = {"kind": KindCluster, "namespaces": NamespaceCluster}
DIAGNOSTICS = ROOT / ".build/log/e2e-installation"


def add_arguments(parser):
    """Adds the options that `cluster` reads."""
    def folder(text):
        return pathlib.Path(text).resolve()

    parser.add_argument("--programs", type=folder, default=ROOT / ".build/dist", metavar="DIR",
                        help="the folder with both hooks and pod-supervisor (default: .build/dist)")
    parser.add_argument("--manifests", type=folder, default=ROOT, metavar="DIR",
                        help="the checkout whose manifests are installed (default: this one)")
    parser.add_argument("--store", choices=STORES, default="leases",
                        help="where the hooks keep locks and permits (default: leases); repeat it with --attach")
    state = parser.add_mutually_exclusive_group()
    state.add_argument("--keep", type=folder, metavar="DIR",
                       help="put the cluster's files into this new folder, and keep them")
    state.add_argument("--attach", type=folder, metavar="DIR", help="use the cluster that is running with --keep DIR")


@contextlib.contextmanager
def cluster(options):
    """Provides a `Cluster` for a `with` block in the main thread. Unless attached, it is removed afterwards."""
    for hook in HOOKS:
        if not (options.programs / hook).exists():
            sys.exit(f"{options.programs / hook} does not exist: run `make build ONLY={hook}`, or name another folder")
    os.environ["PATH"] = os.pathsep.join([str(ROOT / ".build/tools"), os.environ["PATH"], "/usr/sbin"])
    os.environ["NO_PROXY"] = os.environ["no_proxy"] = "*"
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    with _attached(options.attach) if options.attach else _created(options.keep) as provided:
        _install_hooks(provided, options)
        yield provided


def _attached(state):
    if not (state / "backend").exists():
        sys.exit(f"no cluster is running in {state}: start one with `environment.py --keep {state}`")
    return contextlib.nullcontext(BACKENDS[(state / "backend").read_text()](state))


@contextlib.contextmanager
def _created(kept):
    backend = "kind" if shutil.which("docker") and run("docker", "info", check=False).returncode == 0 else "namespaces"
    if kept and kept.exists():
        sys.exit(f"{kept} already exists: remove it, or use --attach if its cluster is running")
    with contextlib.ExitStack() as stack:
        state = kept or pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="real-kubelet-")))
        state.mkdir(mode=0o700, parents=True, exist_ok=True)
        created = BACKENDS[backend](state)
        created.heartbeats.mkdir()
        created.heartbeats.chmod(0o777)
        print(f"Starting a cluster of two nodes ({backend})", flush=True)
        stack.enter_context(created.images.accepting_pushes())
        created.images.publish_basics()
        stack.enter_context(created.running())
        _write_kubectl_script(created)
        (state / "backend").write_text(backend)
        stack.callback((state / "backend").unlink)
        # Runs first on exit, so that a second Ctrl-C does not interrupt the removal.
        stack.callback(signal.signal, signal.SIGINT, signal.SIG_IGN)
        yield created


def _write_kubectl_script(created):
    script = created.state / "kubectl.sh"
    script.write_text(f'#!/bin/sh\nPATH={shlex.quote(os.environ["PATH"])}\n'
                      f'exec {shlex.join(created.kubectl_command())} "$@"\n')
    script.chmod(0o755)


def _install_hooks(provided, options):
    print(f"Installing both hooks ({options.store})", flush=True)
    try:
        provided.hooks = STORES[options.store](provided, options.programs, options.manifests)
        provided.hooks.install()
    except (CommandError, TimeoutError) as error:
        provided.collect_diagnostics(DIAGNOSTICS)
        sys.exit(f"{error}; see {DIAGNOSTICS}\n{error.__cause__ or ''}")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser)
    options = parser.parse_args()
    with contextlib.suppress(KeyboardInterrupt), cluster(options) as provided:
        print(f"The cluster is ready: {provided.state / 'kubectl.sh'} get nodes", flush=True)
        if not options.attach:
            signal.pause()


if __name__ == "__main__":
    main()
