"""Runs either hook's webhook as a local process and sends it admission requests."""

import functools
import json
import os
import pathlib
import ssl
import tempfile

import http_client
from control_plane import self_signed_certificate
from local_process import Process
from testbed import PROGRAMS, free_port

LOCKS, PERMITS = "exactly-one-pod", "at-least-semaphore-pod"
JSON = {"Content-Type": "application/json"}


def client_tls():
    """Returns a client's SSLContext that accepts any certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def admission_review(pod, namespace="team-a", annotations=None):
    """Returns the AdmissionReview for the creation of a Pod."""
    return {
        "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
        "request": {
            "uid": f"uid-of-{pod[-60:]}", "operation": "CREATE", "namespace": namespace, "name": pod,
            "kind": {"group": "", "version": "v1", "kind": "Pod"},
            "object": {
                "apiVersion": "v1", "kind": "Pod",
                "metadata": {"name": pod, "namespace": namespace, "annotations": annotations or {}},
                "spec": {"containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}]}}}}


def request_head(length, *headers, timeout="30s"):
    """Returns the head of an admission request, for a `RawConnection`."""
    return "\r\n".join([f"POST /mutate?timeout={timeout} HTTP/1.1", "Host: localhost", "Content-Type: application/json",
                        f"Content-Length: {length}", *headers, "", ""])


@functools.cache
def _shared_certificate():
    folder = tempfile.TemporaryDirectory(prefix="certificate-")
    self_signed_certificate(pathlib.Path(folder.name), "127.0.0.1")
    return folder


class Hook(Process):
    """A webhook that admits Pods on `port`, and serves probes and the operator's view at `url`.

    `name` is LOCKS or PERMITS. `options` override the defaults, and `variables` are added to the environment.
    `ready` waits for readiness.
    """

    def __init__(self, name, *options, ready=True, **variables):
        self.name = name
        self.port, self.metrics_port, probes = free_port(), free_port(), free_port()
        self.url = f"http://127.0.0.1:{probes}"
        super().__init__(
            PROGRAMS / f"{name}-hook", "webhook", "--host", "127.0.0.1", "--port", self.port,
            "--certDir", _shared_certificate().name, "--monitor-address", f"127.0.0.1:{self.metrics_port}",
            "--probe-address", f"127.0.0.1:{probes}", "--lameduck", "0s", *options, environment=os.environ | variables)
        if ready:
            self.wait_until_ready()

    def wait_until_ready(self):
        self.wait_until(lambda: self.get("/readyz").status == 200, "the webhook is ready")

    def wait_until_unready(self, *phrases):
        """Waits until /readyz fails with a reason that contains all phrases."""
        def is_unready():
            response = self.get("/readyz")
            return response.status == 503 and all(phrase in response.text for phrase in phrases)

        self.wait_until(is_unready, f"/readyz fails and says {phrases}")

    def events(self):
        """Returns the complete lines of the log, parsed."""
        return [json.loads(line) for line in self.output.split("\n")[:-1]]

    def get(self, path):
        return http_client.get(self.url + path)

    def post(self, body, path="/mutate", timeout="30s", headers=JSON, tls=None):
        """Sends a body to the admission port. A dictionary is sent as JSON."""
        return http_client.request("POST", f"https://127.0.0.1:{self.port}{path}?timeout={timeout}",
                                   json.dumps(body) if isinstance(body, dict) else body, headers, tls or client_tls())

    def guarded(self, pod, key, namespace="team-a", **annotations):
        """Returns the AdmissionReview of a Pod that needs a lock, or by default the only permit of a semaphore."""
        length = {"length": "1"} if self.name == PERMITS else {}
        settings = {self.name: "true", "key": key, "expiration": "3600", **length, **annotations}
        return admission_review(
            pod, namespace, {f"{self.name}-hook.kaidotio.github.io/{name}": text for name, text in settings.items()})

    def review(self, pod, key, timeout="30s", **settings):
        """Requests the admission of a guarded Pod, and returns the `response` of the AdmissionReview."""
        response = self.post(self.guarded(pod, key, **settings), timeout=timeout)
        assert response.status == 200, response
        return response.json()["response"]

    def admit(self, pod, key, **settings):
        """Returns whether a guarded Pod is admitted."""
        return self.review(pod, key, **settings)["allowed"]
