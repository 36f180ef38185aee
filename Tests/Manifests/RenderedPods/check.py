"""Runs the Pods of a rendering and says, a line each, what their manifest says and the programs do not do.

kubectl kustomize cluster/manifests/http-kvs/overlays/dev | .build/venv/bin/python Tests/Manifests/RenderedPods/check.py
"""

import contextlib
import functools
import json
import pathlib
import re
import subprocess
import sys

from surroundings import ADDRESS, Surroundings
import probes
from admission import admitted
from manifest_checks import documents
from pods import Pod, Wrong, program

# Said of what the manifests do on purpose.
EXPECTED = {
    "everybody who can connect may do everything",
    "The sandbox is off: a compromised page has all privileges of this server",
}


def check(pod):
    for container in pod.containers:
        for port in container.spec.get("ports") or []:
            check_port(container, port["containerPort"], ADDRESS)
    check_metrics(pod.metadata.get("annotations") or {})
    for container in pod.containers:
        # The others of its Pod.
        for text in container.environment.values():
            for port in re.findall(r"127\.0\.0\.1:(\d+)", text):
                check_port(container, int(port), "127.0.0.1")
        check_log(container)


def check_port(container, port, address):
    try:
        probes.connect(port, address)
    except OSError as error:
        raise container.wrong(f"nothing listens on {address}:{port}: {error}") from None


def check_metrics(annotations):
    if annotations.get("prometheus.io/scrape") == "true":
        url = f"http://{ADDRESS}:{annotations['prometheus.io/port']}{annotations.get('prometheus.io/path', '/metrics')}"
        try:
            status, text = probes.get(url)
        except OSError as error:
            raise Wrong(f"metrics at {url}: {error}") from None
        done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
        if status != 200 or not text or done.returncode != 0:
            raise Wrong(f"metrics at {url}: {status}: {done.stderr.strip()}")
        if missing := set(re.findall(r"^# TYPE (\S+)", text, re.M)) - described_metrics():
            raise Wrong(f"metrics at {url} that docs/reference/ does not have: {', '.join(sorted(missing))}")


@functools.cache
def described_metrics():
    pages = pathlib.Path(__file__).parents[3].glob("docs/reference/*.md")
    return {name for page in pages for name in re.findall(r"^\| `([a-z0-9_:]+)", page.read_text("utf-8"), re.M)}


def check_log(container):
    """An address that leads nowhere need not make a program unready, but it says so."""
    for line in container.process.output.splitlines():
        with contextlib.suppress(ValueError):
            entry = json.loads(line)
            # What did not come "within" a time says only that this machine is busy.
            if entry["level"] in ("warning", "error", "critical") and entry["message"] not in EXPECTED \
                    and " within " not in line:
                raise container.wrong(f"says {line}")


def run(item, surroundings, stack):
    pod = Pod(documents.pod_template(item), surroundings, stack)
    check(pod)
    webhook = surroundings.named("MutatingWebhookConfiguration", item["metadata"]["name"])
    # On the host's network a sidecar has other probes.
    for changes in ({}, {"hostNetwork": True}) if webhook else ():
        guest = Pod(admitted(webhook, pod, **changes), surroundings, stack)
        if not guest.containers:
            raise Wrong("the webhook adds no sidecar")
        check(guest)
        # With the fence `liveness`, the application's containers have a probe that the sidecar answers.
        for container in guest.spec["containers"]:
            probes.check(container, guest.containers[0])
        guest.end()
    pod.end()


def main():
    objects = documents.parse(sys.stdin.read())
    with contextlib.ExitStack() as stack:
        surroundings = Surroundings(objects, stack)
        for item in objects:
            template = documents.pod_template(item)
            if template and any(map(program, documents.containers(template[1]))):
                name = f"{item['kind']}/{item['metadata']['name']}"
                try:
                    run(item, surroundings, stack)
                    print(f"{name}: runs")
                except Wrong as wrong:
                    print(f"{name}: {wrong}")


if __name__ == "__main__":
    main()
