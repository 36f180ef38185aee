"""A stand-in for other webhooks, which cannot run here. It replays the changes that their sources make to a Pod.

Like Istio's, it is called once for each Pod. The label `injector` says whether that is before or after the hooks, and
the annotation `inject` names the function to apply. With `injector: last`, it is called again after the hooks' last call,
and acts only then.
"""

import base64
import json
import pathlib
import ssl
import tempfile

import yaml

from control_plane import ca_bundle, self_signed_certificate
from scripted_server import ScriptedServer

ISTIO_INBOUND = "traffic.sidecar.istio.io/excludeInboundPorts"
ISTIO_OUTBOUND = "traffic.sidecar.istio.io/excludeOutboundPorts"
CONSUL_SETTINGS = "consul.hashicorp.com/redirect-traffic-config"
KUMA_SETTINGS = "traffic.kuma.io/transparent-proxy-config"
# The API server calls webhooks in the order of their configurations' names.
CONFIGURATIONS = {"before": "a-injector", "after": "z-injector", "last": "z-last-injector"}
ORDERS = ("before", "after")


def containers(pod):
    return pod["spec"].get("initContainers", []) + pod["spec"]["containers"]


def named(pod, name):
    return next((container for container in containers(pod) if container["name"] == name), None)


def _container(name, **fields):
    return {"name": name, "image": f"injected.test/{name}:1", **fields}


def _http_probes(pod):
    for container in containers(pod):
        for kind, name in (("startupProbe", "startupz"), ("livenessProbe", "livez"), ("readinessProbe", "readyz")):
            if "httpGet" in container.get(kind, {}):
                yield f"/app-health/{container['name']}/{name}", container[kind]["httpGet"]


def istio(pod, is_native=False, has_cni=False):
    """Follows pkg/kube/inject, in a mesh that excludes the outbound port 5432 by default."""
    annotations, spec = pod["metadata"]["annotations"], pod["spec"]
    inbound = ",".join(filter(None, ["15020", annotations.get(ISTIO_INBOUND)]))
    outbound = annotations.get(ISTIO_OUTBOUND, "5432")
    originals = {}
    for path, request in _http_probes(pod):
        originals[path] = {"httpGet": dict(request)}
        request.update(path=path, port=15020)
    proxy = _container("istio-proxy", env=[{"name": "ISTIO_KUBE_APP_PROBERS", "value": json.dumps(originals)}])
    setup = _container("istio-validation" if has_cni else "istio-init", args=[
        "istio-iptables", "-i", "*", "-x", "", "-b", "*", "-d", f"15090,15021,{inbound}", "-o", outbound])
    present = spec.get("initContainers", [])
    if is_native:
        spec["initContainers"] = [setup, proxy | {"restartPolicy": "Always"}, *present]
    else:
        spec["initContainers"] = [setup, *present] if has_cni else [*present, setup]
        spec["containers"].append(proxy)
    annotations["sidecar.istio.io/status"] = "{}"
    if has_cni:
        annotations.update({ISTIO_INBOUND: inbound, ISTIO_OUTBOUND: outbound})


def linkerd(pod):
    pod["spec"].setdefault("initContainers", []).append(_container("linkerd-init", args=[
        "--inbound-ports-to-ignore", "4190,4191,4567,4568", "--outbound-ports-to-ignore", "4567,4568"]))
    pod["spec"]["containers"].insert(0, _container("linkerd-proxy"))


def kuma(pod, settings=None):
    """The init container gets options, or `settings` in YAML in one of the styles below."""
    for _, request in _http_probes(pod):
        if request.pop("scheme", None) == "HTTPS":
            request["httpHeaders"] = [{"name": "X-Kuma-Probes-Scheme", "value": "HTTPS"}]
        request.update(path=f"/{request['port']}{request['path']}", port=9001)
    pod["metadata"]["annotations"]["kuma.io/application-probe-proxy-port"] = "9001"
    text = yaml.safe_dump({"redirect": {"dns": {"enabled": True}, "inbound": {"excludePorts": [9001]}}, "verbose": True})
    arguments = {None: ["--exclude-inbound-ports=9001"], "argument": ["--config", text],
                 "indented": ["--config", text.replace("- 9001", "  - 9001")],
                 "json": ["--config", json.dumps(yaml.safe_load(text))],
                 "annotation": ["--config=/tmp/transparent-proxy/base/config.yaml"]}[settings]
    if settings == "annotation":
        pod["metadata"]["annotations"][KUMA_SETTINGS] = text
    pod["spec"].setdefault("initContainers", []).append(_container("kuma-init", args=arguments))
    pod["spec"]["containers"].insert(0, _container("kuma-sidecar"))


def consul(pod):
    settings = json.dumps({"ProxyUserID": "5995", "ExcludeInboundPorts": ["20300"], "ExcludeOutboundPorts": None})
    pod["metadata"]["annotations"] |= {"consul.hashicorp.com/original-pod": json.dumps(pod), CONSUL_SETTINGS: settings}
    named(pod, "app")["livenessProbe"]["httpGet"]["port"] = 20300
    pod["spec"].setdefault("initContainers", []).append(_container(
        "consul-connect-inject-init", env=[{"name": "CONSUL_REDIRECT_TRAFFIC_CONFIG", "value": settings}]))
    pod["spec"]["containers"].insert(0, _container("consul-dataplane"))


def agents(pod):
    """The injectors of Vault and OpenTelemetry."""
    pod["spec"].setdefault("initContainers", []).extend([
        _container("vault-agent-init", command=["/bin/sh", "-ec"], args=["vault agent"]),
        _container("opentelemetry-auto-instrumentation-java", command=["cp", "/javaagent.jar", "/otel"])])
    pod["spec"]["containers"].append(_container("vault-agent", command=["/bin/sh", "-ec"], args=["vault agent"]))


def mirror(pod):
    """A policy that moves all images to a mirror, and sets a proxy."""
    for container in containers(pod):
        container["image"] = f"mirror.test/{container['image']}"
        container.setdefault("env", []).append({"name": "HTTPS_PROXY", "value": "http://proxy.test"})


def wrapper(pod):
    """Like Bank-Vaults, which runs the command through a program of its own."""
    application = named(pod, "app")
    application.update(command=["/vault/vault-env"], args=application["command"])


INJECTORS = {
    "istio": istio, "istio-cni": lambda pod: istio(pod, has_cni=True),
    "istio-native": lambda pod: istio(pod, is_native=True), "istio-native-cni": lambda pod: istio(pod, True, True),
    "linkerd": linkerd, "kuma": kuma, "consul": consul, "agents": agents, "mirror": mirror, "wrapper": wrapper,
    **{f"kuma-{style}": lambda pod, style=style: kuma(pod, style)
       for style in ("argument", "annotation", "indented", "json")},
    "worker": lambda pod: pod["spec"]["containers"].append(_container("worker", command=["worker"])),
    "first-init": lambda pod: pod["spec"]["initContainers"].insert(0, _container("setup")),
    "last-init": lambda pod: pod["spec"]["initContainers"].append(_container("setup")),
    "new-command": lambda pod: named(pod, "app").update(command=["/other"]),
}


def _respond(call):
    review = json.loads(call.body)
    request = review.pop("request")
    pod = request["object"]
    annotations = pod["metadata"]["annotations"]
    if call.path.startswith("/mark"):
        annotations["marked"] = "true"
    elif not call.path.startswith("/last"):
        INJECTORS[annotations["inject"]](pod)
    elif "marked" in annotations:
        INJECTORS[annotations.pop("inject")](pod)
    patch = [{"op": "replace", "path": f"/{part}", "value": pod[part]} for part in ("metadata", "spec")]
    return 200, {}, review | {"response": {"uid": request["uid"], "allowed": True, "patchType": "JSONPatch",
                                           "patch": base64.b64encode(json.dumps(patch).encode()).decode()}}


class Injector(ScriptedServer):
    def __init__(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as folder:
            self._certificate = self_signed_certificate(pathlib.Path(folder), "127.0.0.1")
            context.load_cert_chain(f"{folder}/tls.crt", f"{folder}/tls.key")
        super().__init__(_respond, tls=context)

    def configuration(self, order):
        # The change by `mark` makes the API server call `last` again.
        return {"metadata": {"name": CONFIGURATIONS[order]}, "webhooks": [{
            "name": f"{path}.example.test", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "reinvocationPolicy": "IfNeeded" if path == "last" else "Never", "timeoutSeconds": 30,
            "objectSelector": {"matchLabels": {"injector": order}},
            "clientConfig": {"url": f"{self.url}/{path}", "caBundle": ca_bundle(self._certificate)},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        } for path in (("last", "mark") if order == "last" else (order,))]}
