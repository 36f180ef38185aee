"""A container without a `command` runs wherever its unguarded twin does, whatever the registry says."""

import shutil

import images
import registry
from case import is_ready, require, scenario
from certificates import self_signed
from installation import HOOKS, LOCK
from workloads import KEY, PORT, beat_script, container, lock, probe

from .releases import expect_successor, replace, web
from .rollouts import start

# A registry in front of the real one, which refuses each request once, and all of them while a file exists.
LIMITER = f"""
import http.server, os, sys, urllib.error, urllib.request
refused = set()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        request = (self.command, self.path)
        refused.symmetric_difference_update([request])
        if request in refused or os.path.exists("/heartbeats/deny"):
            return self.send_error(429 if request in refused else 403)
        try:
            response = urllib.request.urlopen(urllib.request.Request(
                f"http://{{sys.argv[1]}}{{self.path}}", method=self.command, headers={{"Accept": self.headers["Accept"]}}))
        except urllib.error.HTTPError as error:
            return self.send_error(error.code)
        self.send_response(200)
        self.send_header("Docker-Content-Digest", response.headers["Docker-Content-Digest"])
        self.end_headers()
        self.wfile.write(response.read())
    do_HEAD = do_GET
http.server.ThreadingHTTPServer(("", {PORT}), Handler).serve_forever()
"""

# A proxy that allows one host by name, and is alone in knowing it. It also ends the TLS for the plain registry.
PROXY = f"""
import http.server, select, socket, ssl, sys
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("/tls.crt", "/tls.key")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self):
        if self.path != "images.test:443":
            return self.send_error(403)
        self.send_response(200)
        self.end_headers()
        host, port = sys.argv[1].split(":")
        with context.wrap_socket(self.connection, server_side=True) as client, socket.create_connection((host, port)) as server:
            while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                (server if source is client else client).sendall(data)
http.server.ThreadingHTTPServer(("", {PORT}), Handler).serve_forever()
"""


def publish(case, name, address=None):
    """Returns a new image that writes heartbeats. Its name has an address, so that no other server is asked."""
    reference = case.cluster.images.publish(
        f"{case.namespace}-{name}", entrypoint=["sh", "-c", f"exec {beat_script('app')}"])
    return reference.replace("images.test", address or case.cluster.registry)


def expect_twins_to_run(case, name, app, **spec):
    """Runs a guarded Pod and then an unguarded one, and returns the admission warnings of the first."""
    warnings = []
    for pod, annotations in [(name, lock(KEY)), (f"{name}-twin", {})]:
        warnings.append(case.create(pod, app, annotations=annotations, **spec))
        case.wait_for_heartbeat(pod, timeout=90)
        case.kubectl("delete", "pod", pod, "--grace-period=1")
    return warnings[0]


@scenario(limit=300)
def deleted_tag(case):
    """A retention rule has removed the tag of an image that is on the node."""
    app = container(image=publish(case, "app"), imagePullPolicy="IfNotPresent")
    expect_twins_to_run(case, "before", app, node=case.holder_node)
    shutil.rmtree(case.cluster.images.folder / f"docker/registry/v2/repositories/{case.namespace}-app/_manifests")
    warnings = expect_twins_to_run(case, "after", app, node=case.holder_node)
    require("last known digest" in str(warnings), f"no warning named the last known digest: {warnings}")
    case.expect_refusal(app | {"imagePullPolicy": "Always"}, words=["404"])
    return "runs with IfNotPresent, and is refused with Always"


@scenario(limit=300)
def command_that_differs_by_platform(case):
    name = f"{case.namespace}-app"
    publish(case, "app")
    case.cluster.images.publish(name, entrypoint=["false"], tag="foreign")
    own = case.get("node", case.holder_node)["metadata"]["labels"]["kubernetes.io/arch"]
    foreign, = set(images.ARCHITECTURES.values()) - {own}
    registry.push_index(case.cluster.images.address, name, "both", {foreign: "foreign", own: "1"})
    app = container(image=f"{case.cluster.registry}/{name}:both")
    expect_twins_to_run(case, "selecting", app, nodeSelector={"kubernetes.io/arch": own})
    case.expect_refusal(app, words=["kubernetes.io/arch"])
    return "runs with a nodeSelector"


@scenario(limit=600, alone=True)
def rate_limit_and_denial(case):
    """Only the webhook goes through the limiter, so the twin of each step is an ordinary pull."""
    image = case.cluster.images.publish("limiter", files=images.python() | {"/limiter.py": LIMITER.encode()})
    case.create("limiter", container(image=image, command=["python3", "/limiter.py", case.cluster.registry],
                                     readinessProbe=probe({"tcpSocket": {"port": PORT}})), annotations={})
    address = f"{case.wait_for_pod('limiter', 'to be ready', is_ready, timeout=120)['status']['podIP']}:{PORT}"
    case.cleanup.callback(case.cluster.hooks.install)
    case.cluster.hooks.install({"REGISTRY_MIRRORS": f"*=http://{address}"})

    def workload(name):
        return web(case, container(image=publish(case, name, address), imagePullPolicy="IfNotPresent"))

    start(case, workload("first"))
    expect_successor(case, replace(case, workload("second"), "release"))
    (case.folder / "deny").touch()
    case.cluster.hooks.restart(LOCK)
    old = case.wait_for_heartbeat().pod
    case.delete(old)
    case.wait("the replacement to run", lambda: len(case.history().pods) == 3, timeout=90)
    return "released through 429s, and replaced after a 403 by a webhook that had restarted"


@scenario(limit=600, alone=True, store="leases")
def proxy_that_allows_names(case):
    """The nodes pull through their mirror, and the webhook reaches the registry only through the proxy."""
    hooks = case.cluster.hooks
    certificate, key = self_signed(case.folder / "tls", "DNS:images.test")
    files = {"/proxy.py": PROXY.encode(), "/tls.crt": certificate.read_bytes(), "/tls.key": key.read_bytes()}
    image = case.cluster.images.publish("proxy", files=images.python() | files)
    case.create("proxy", container(image=image, command=["python3", "/proxy.py", case.cluster.registry],
                                   readinessProbe=probe({"tcpSocket": {"port": PORT}})), annotations={})
    address = f"{case.wait_for_pod('proxy', 'to be ready', is_ready, timeout=120)['status']['podIP']}:{PORT}"
    case.cleanup.callback(hooks.install)
    for hook in HOOKS:
        case.cluster.kubectl("create", "configmap", "registry-ca", f"--namespace={hook}", f"--from-file=ca.crt={certificate}")
    values = hooks.values(dict.fromkeys(HOOKS, {"HTTPS_PROXY": f"http://{address}"}))
    hooks.make("install", f"VALUES={values}", "SET=registries.caConfigMap=registry-ca")
    hooks.wait_until_ready()
    expect_twins_to_run(case, "app", container(image=publish(case, "app", "images.test")))
    require('"CONNECT images.test:443 HTTP/1.1" 200' in case.logs("proxy"), f"the proxy was not asked: {case.logs('proxy')}")
    return "runs, and the proxy got the registry's name"
