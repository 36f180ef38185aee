"""Records the requests of sidecars to the store API and to the API server, with the Leases before and after each."""

import base64
import collections
import contextlib
import dataclasses
import http.client
import http.server
import json
import ssl
import threading
import time

from fault_proxy import FaultProxy
from local_cluster import HOOKS
from sample_files import KEY, store_api_name, without_noise

STORE_PORT = 9444


@dataclasses.dataclass
class Exchange:
    hook: str
    pod: dict
    key: str
    method: str
    path: str
    bearer: str
    request: dict | None
    time: int
    # The hook's Leases by their key.
    before: dict
    after: dict | None = None
    status: int | None = None
    response: dict | None = None
    # Only for a watch.
    pieces: list | None = None
    # Only for a direct renewal.
    too_early: str | None = None


class Recorder:
    """Ends TLS for the Pods in the namespace `default`. `failing` has, by Pod UID, the path prefixes that get status 503."""

    def __init__(self, cluster):
        self.cluster, self.exchanges, self.failing = cluster, [], {}
        # The Pods that run although the cluster's kubelet does not list them.
        self.late_pods = []
        # Each version of a Lease that was seen.
        self.leases = {hook: {} for hook in HOOKS}
        self._turns = collections.defaultdict(threading.Lock)
        self._upstream_tls = ssl.create_default_context(cadata=cluster.api.certificate)
        # Sidecars connect to addresses, and the certificates have the Services' names.
        self._upstream_tls.check_hostname = False
        network, expose = cluster.network, cluster.network.expose

        def expose_and_record(target, listen=None):
            if listen and listen[1] == STORE_PORT:
                return self._intercept(target, listen, self._webhook_tls)
            return expose(target, listen)

        network.expose = expose_and_record
        api = cluster.api
        api_proxy = self._intercept(lambda _: ("127.0.0.1", api.port), None, lambda _: self._server_tls(api.folder))
        cluster.kubelet.variables["KUBERNETES_SERVICE_PORT"] = str(api_proxy.port)

    def has(self, name, pod=None):
        """Whether a request has been recorded that can be a sample, and whose name starts like this."""
        return any((store_api_name(each) or "").startswith(name) for each in list(self.exchanges)
                   if not pod or each.pod["metadata"]["uid"] == pod.uid)

    def list_leases(self, hook):
        items = self.cluster.api.request("GET", f"/apis/coordination.k8s.io/v1/namespaces/{hook}/leases")[1]["items"]
        found = {key: without_noise(each) for each in items if (key := each["metadata"].get("annotations", {}).get(KEY))}
        for lease in found.values():
            self.leases[hook].setdefault(lease["metadata"]["resourceVersion"], lease)
        return found

    def _server_tls(self, folder):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
        return context

    def _webhook_tls(self, hook):
        folder = self.cluster.folder / f"{hook}-certificate"
        with self._turns[hook]:
            if not folder.exists():
                folder.mkdir()
                secrets = self.cluster.api.request("GET", f"/api/v1/namespaces/{hook}/secrets")[1]["items"]
                (secret,) = (each for each in secrets if "tls.key" in each.get("data", {}))
                for name in "tls.crt", "tls.key", "ca.crt":
                    (folder / name).write_bytes(base64.b64decode(secret["data"][name]))
                self._upstream_tls.load_verify_locations(folder / "ca.crt")
        return self._server_tls(folder)

    def _intercept(self, target, listen, server_tls):
        """Starts a proxy that records the connections of guarded Pods, and forwards all others."""
        def serve(client, forward):
            address = client.getpeername()
            pod = next((each for each in self.cluster.kubelet.pods + self.late_pods if each.ip == address[0]), None)
            if not pod or pod.namespace != "default":
                return forward(client)
            hook = next(hook for hook in HOOKS if f"{hook}.kaidotio.github.io/managed" in pod.labels)
            with contextlib.suppress(OSError, http.client.HTTPException), client:
                upstream = http.client.HTTPSConnection(*target(client), context=self._upstream_tls)
                with contextlib.closing(upstream), server_tls(hook).wrap_socket(client, server_side=True) as connection:
                    Handler(connection, address, lambda handler: self._relay(handler, upstream, pod, hook))

        class Proxy(FaultProxy):
            def _serve(self, client):
                serve(client, super()._serve)

        return self.cluster.network.enter_context(Proxy(target, listen))

    def _relay(self, handler, upstream, pod, hook):
        body = handler.rfile.read(int(handler.headers.get("Content-Length", 0)))
        if handler.path.startswith(self.failing.get(pod.uid, ())):
            handler.send_response_only(503)
            handler.send_header("Content-Length", 0)
            return handler.end_headers()
        key = "default/" + pod.object["metadata"]["annotations"][f"{hook}.kaidotio.github.io/key"]
        with self._turns[key]:
            exchange = Exchange(
                hook, pod.object, key, handler.command, handler.path, handler.headers["Authorization"].removeprefix("Bearer "),
                json.loads(body) if body else None, int(time.time()), self.list_leases(hook))
            upstream.request(handler.command, handler.path, body, dict(handler.headers))
            response = upstream.getresponse()
            exchange.status = response.status
            is_watch = handler.path.endswith("/watch") and response.status == 200
            if not is_watch:
                content = response.read()
                exchange.response = json.loads(content)
            exchange.after = self.list_leases(hook)
            if handler.command == "PATCH" and response.status == 200 and "annotations" not in exchange.request["metadata"]:
                exchange.too_early = self._refusal_of_an_earlier_time(exchange)
        self.exchanges.append(exchange)
        handler.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("content-length", "transfer-encoding"):
                handler.send_header(name, value)
        handler.send_header(*(("Transfer-Encoding", "chunked") if is_watch else ("Content-Length", len(content))))
        handler.end_headers()
        if not is_watch:
            return handler.wfile.write(content)
        exchange.pieces, start = [], time.monotonic()
        while piece := response.read1():
            exchange.pieces.append([round(time.monotonic() - start, 1), piece.decode()])
            handler.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
        handler.wfile.write(b"0\r\n\r\n")

    def _refusal_of_an_earlier_time(self, renewal):
        patch = renewal.request | {"spec": {"renewTime": renewal.before[renewal.key]["spec"]["renewTime"]}}
        return self.cluster.api.send("PATCH", renewal.path, patch, renewal.bearer).json()["message"]


class Handler(http.server.BaseHTTPRequestHandler):
    """Passes each request of one connection to the function that it gets in place of a server."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.server(self)

    do_PATCH = do_POST
