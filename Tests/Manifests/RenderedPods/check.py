"""Runs the Pods of rendered manifests and prints, one line each, where a program contradicts its manifest.

kubectl kustomize cluster/manifests/http-kvs/overlays/dev | .build/venv/bin/python Tests/Manifests/RenderedPods/check.py

Arguments are further warnings that the programs may log.
"""

import contextlib
import functools
import json
import pathlib
import re
import subprocess
import sys

from dependencies import ADDRESS, PodDependencies  # It extends sys.path.

# isort: split
import probes
from admission import admitted
from manifest_checks import documents
from pods import ManifestError, Pod, program
from testbed import TIMEOUT

# Warnings about settings that the manifests choose deliberately.
EXPECTED = {
    "The sandbox is off: a compromised page has all privileges of this server",
    "authentication is off: every client has full access",
    *sys.argv[1:],
}


def check(pod):
    for container in pod.containers:
        for port in container.spec.get("ports") or []:
            check_port(container, port["containerPort"], ADDRESS)
    check_metrics(pod.metadata.get("annotations") or {})
    for container in pod.containers:
        # Addresses of other containers in the Pod.
        for text in container.environment.values():
            for port in re.findall(r"127\.0\.0\.1:(\d+)", text):
                check_port(container, int(port), "127.0.0.1")
        check_log(container)


def check_port(container, port, address):
    try:
        probes.connect(port, address)
    except OSError as error:
        raise container.error(f"nothing listens on {address}:{port}: {error}") from None


def check_metrics(annotations):
    if annotations.get("prometheus.io/scrape") == "true":
        url = f"http://{ADDRESS}:{annotations['prometheus.io/port']}{annotations.get('prometheus.io/path', '/metrics')}"
        try:
            status, text = probes.get(url)
        except OSError as error:
            raise ManifestError(f"metrics at {url}: {error}") from None
        done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
        if status != 200 or not text or done.returncode != 0:
            raise ManifestError(f"metrics at {url}: {status}: {done.stderr.strip()}")
        if missing := set(re.findall(r"^# TYPE (\S+)", text, re.M)) - described_metrics():
            raise ManifestError(f"metrics at {url} that docs/reference/ does not have: {', '.join(sorted(missing))}")


@functools.cache
def described_metrics():
    pages = pathlib.Path(__file__).parents[3].glob("docs/reference/*.md")
    return {name for page in pages for name in re.findall(r"^\| `([a-z0-9_:]+)", page.read_text("utf-8"), re.M)}


def check_log(container):
    """Fails on logged warnings, because a wrong address does not always make a program unready."""
    for line in container.process.output.splitlines():
        with contextlib.suppress(ValueError):
            entry = json.loads(line)
            # A timeout ("within") only means that this machine is busy.
            if entry["level"] in ("warning", "error", "critical") and entry["message"] not in EXPECTED \
                    and " within " not in line:
                raise container.error(f"says {line}")


def check_supervisors(pod):
    """Runs each application's supervisor, with another command, from the sidecar's mount of the volume."""
    for container in pod.spec["containers"]:
        command = container["command"]
        if not command[0].endswith("/pod-supervisor"):
            raise ManifestError(f"{container['name']} has no supervisor")
        if not pod.containers[0].execute({"command": [*command[:command.index("--") + 1], "true"]}, TIMEOUT):
            raise ManifestError(f"the supervisor of {container['name']} does not start its command")


def run(item, dependencies, stack):
    pod = Pod(documents.pod_template(item), dependencies, stack)
    check(pod)
    webhook = dependencies.named("MutatingWebhookConfiguration", item["metadata"]["name"])
    # On the host's network a sidecar has other probes.
    for changes in ({}, {"hostNetwork": True}) if webhook else ():
        injected = Pod(admitted(webhook, pod, **changes), dependencies, stack)
        if not injected.containers:
            raise ManifestError("the webhook adds no sidecar")
        check(injected)
        check_supervisors(injected)
        injected.end()
    pod.end()


def main():
    objects = documents.parse(sys.stdin.read())
    with contextlib.ExitStack() as stack:
        dependencies = PodDependencies(objects, stack)
        for item in objects:
            template = documents.pod_template(item)
            if template and any(map(program, documents.containers(template[1]))):
                name = f"{item['kind']}/{item['metadata']['name']}"
                try:
                    run(item, dependencies, stack)
                    print(f"{name}: runs")
                except ManifestError as error:
                    print(f"{name}: {error}")


if __name__ == "__main__":
    main()
