"""A cluster: the scripted API server with the kinds of others that the manifests need, nodes on which every Pod is
ready at once, and cert-manager's part in the webhooks. $SCRATCH/kubeconfig is there when it serves."""

import os
import pathlib
import re
import shutil
import sys
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "Hooks/EndToEnd"))

from api import MERGE, Api
from servers import ScriptedServer

from kubernetes_server.certificates import Authority, encoded
from kubernetes_server.resources import DEFINITIONS, MUTATING, PODS

SCRATCH = pathlib.Path(os.environ["SCRATCH"])
# Where typed.sh starts them.
HOOKS = {"exactly-one-pod-hook": 9443, "at-least-semaphore-pod-hook": 9444}
KINDS = {
    "cert-manager.io/v1": "Certificate Issuer",
    "external-secrets.io/v1": "ExternalSecret SecretStore",
    "monitoring.coreos.com/v1": "PrometheusRule",
    "networking.istio.io/v1": "DestinationRule Gateway ServiceEntry Sidecar VirtualService",
    "security.istio.io/v1": "AuthorizationPolicy PeerAuthentication RequestAuthentication",
    "telemetry.istio.io/v1": "Telemetry",
}


def definitions():
    for place, kinds in KINDS.items():
        group, version = place.split("/")
        for kind in kinds.split():
            plural = re.sub("([^aeiou])ys$", r"\1ies", f"{kind.lower()}s")
            yield {"metadata": {"name": f"{plural}.{group}"}, "spec": {
                "group": group, "scope": "Namespaced", "versions": [{"name": version, "served": True, "storage": True}],
                "names": {"kind": kind, "plural": plural, "singular": kind.lower()}}}


def follow(api, resource, react):
    """Tells of every object, and again when it changes."""
    for event in api.stream(f"{resource.path}/{resource.plural}?watch=true"):
        if event["type"] != "DELETED":
            react(event["object"])


def main():
    server = ScriptedServer("--speed", "60", *(
        f"--service={name}/{name}:443=127.0.0.1:{port}" for name, port in HOOKS.items()))
    api = Api(server.kubeconfig)
    authority = Authority("cert-manager")
    authority.issue(SCRATCH, [f"{name}.{name}.svc" for name in HOOKS])

    def create(path, content):
        status, answer = api.ask("POST", path, content)
        assert status == 201, answer

    def start(pod):
        if "conditions" not in pod.get("status", {}) and "deletionTimestamp" not in pod["metadata"]:
            api.ask("PATCH", api.path("pods", pod["metadata"]["namespace"], pod["metadata"]["name"], "status"), {
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}, MERGE)

    def trust(configuration):
        clients = [webhook["clientConfig"] for webhook in configuration["webhooks"]]
        if any("caBundle" not in client for client in clients):
            for client in clients:
                client["caBundle"] = encoded(authority.certificate)
            api.ask("PUT", f"{MUTATING.path}/{MUTATING.plural}/{configuration['metadata']['name']}", configuration)

    for definition in definitions():
        create(f"{DEFINITIONS.path}/{DEFINITIONS.plural}", definition)
    create("/api/v1/nodes", {"metadata": {"name": "node-1"}, "status": {"nodeInfo": {"kubeletVersion": "v1.36.0"}}})
    create("/apis/storage.k8s.io/v1/storageclasses", {"metadata": {"name": "standard"}, "provisioner": "example.test/a"})
    parts = [threading.Thread(target=follow, args=each) for each in ((api, PODS, start), (api, MUTATING, trust))]
    for part in parts:
        part.start()
    part = SCRATCH / "kubeconfig.part"
    shutil.copyfile(server.kubeconfig, part)
    part.rename(SCRATCH / "kubeconfig")
    for part in parts:
        part.join()


if __name__ == "__main__":
    main()
