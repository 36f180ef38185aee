"""The dev overlay of http-kvs, which needs nothing but its images."""

import re
import subprocess

from case import has_condition, require, scenario
from commands import ROOT

NAME = "http-kvs"
MANIFESTS = ROOT / "cluster/manifests" / NAME


@scenario(limit=600, alone=True)
def dev_overlay(case):
    """Applies dev-plain, which is the dev overlay without the mesh, and uses the store through a forwarded port."""
    cluster = case.cluster
    cluster.images.build(cluster.hooks.programs, NAME, "minio")
    case.cleanup.callback(cluster.kubectl, "delete", "namespace", NAME, "--ignore-not-found")
    applied = case.note("apply the overlay")
    cluster.kubectl("apply", "--kustomize", MANIFESTS / "overlays/dev-plain")
    case.wait("the bucket", lambda: has_condition(cluster.get("job", f"{NAME}-bucket", NAME), "Complete"), 240)
    cluster.kubectl(f"--namespace={NAME}", "rollout", "status", f"deployment/{NAME}")
    ready = case.note("the server is ready")

    # The local port is chosen freely, because with kind it is a port of this machine.
    forward = case.cleanup.enter_context(subprocess.Popen(
        [*cluster.kubectl_command(), f"--namespace={NAME}", "port-forward", f"service/{NAME}", ":8080"],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
    case.cleanup.callback(forward.kill)
    line = forward.stdout.readline()
    require(address := re.search(r"127\.0\.0\.1:\d+", line), f"kubectl port-forward printed {line!r}")
    for method, path, options, expected in (
        ("GET", "healthz", [], "OK 200"),
        ("POST", "greeting", ["--data", "hello"], "OK 200"),
        ("GET", "greeting", [], "hello 200"),
        ("DELETE", "greeting", [], "OK 200"),
        ("GET", "greeting", [], "Not Found 404"),
    ):
        output = cluster.client("curl", "--no-progress-meter", "--max-time", "60", "--write-out", " %{http_code}",
                                "--request", method, *options, f"http://{address[0]}/{path}").stdout
        require(output.split() == expected.split(), f"{method} /{path} returned {output!r} instead of {expected!r}")
    return f"ready after {ready - applied:.0f} s; POST, GET, DELETE and /healthz work"
