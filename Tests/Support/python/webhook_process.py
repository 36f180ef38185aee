"""Runs either hook's webhook as a local process and sends it admission requests."""

import datetime
import json
import os
import pathlib
import signal
import ssl
import subprocess
import tempfile
import urllib.error
import urllib.request

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from testbed import PROGRAMS, TIMEOUT, eventually, free_port


def write_certificate(directory):
    """Writes tls.crt and tls.key for the hook. The tests do not verify the certificate."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "hook")])
    now = datetime.datetime.now(datetime.timezone.utc)
    certificate = (
        x509.CertificateBuilder().subject_name(name).issuer_name(name)
        .public_key(key.public_key()).serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(hours=1))
        .not_valid_after(now + datetime.timedelta(days=2))
        .sign(key, hashes.SHA256()))
    (directory / "tls.crt").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    (directory / "tls.key").write_bytes(key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption()))


class Hook:
    """`name` is exactly-one-pod or at-least-semaphore-pod. `ready` waits for readiness."""

    def __init__(self, name, *options, ready=True, **variables):
        self.name = name
        self.folder = tempfile.TemporaryDirectory(prefix="webhook-")
        folder = pathlib.Path(self.folder.name)
        write_certificate(folder)
        self.port, metrics, probes = free_port(), free_port(), free_port()
        self.url = f"http://127.0.0.1:{probes}"
        self.log = folder / "log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [PROGRAMS / f"{name}-hook", "webhook", "--host", "127.0.0.1",
                 "--port", str(self.port), "--certDir", folder,
                 "--monitor-address", f"127.0.0.1:{metrics}",
                 "--probe-address", f"127.0.0.1:{probes}", "--lameduck", "0s",
                 *options], stdout=log, stderr=log, env=os.environ | variables)
        try:
            if ready:
                self.wait_until_ready()
        except BaseException:
            self.stop()
            raise

    def wait_until_ready(self):
        eventually(lambda: self.process.poll() is not None or self.get("/readyz")[0] == 200,
                   "the hook is ready")
        if self.process.poll() is not None:
            raise AssertionError(f"the hook has exited: {self.log.read_text()}")

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(TIMEOUT)
        finally:
            self.process.kill()
            self.process.wait()
            self.folder.cleanup()

    def get(self, path):
        """Returns the response's status, headers and body. The status is 0 if there is no response."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(self.url + path, timeout=TIMEOUT) as answer:
                return answer.status, answer.headers, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.headers, error.read().decode()
        except OSError:
            return 0, {}, ""

    def admit(self, pod, key, **annotations):
        """Sends an AdmissionReview, and returns whether the Pod was admitted."""
        return self.review(pod, key, **annotations)["allowed"]

    def review(self, pod, key, namespace="team-a", path="/mutate", **annotations):
        """Sends an AdmissionReview, and returns its response."""
        domain = f"{self.name}-hook.kaidotio.github.io"
        asked = {self.name: "true", "key": key, "expiration": "3600", **annotations}
        review = {
            "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
            "request": {
                "uid": f"uid-of-{pod[-60:]}", "operation": "CREATE", "namespace": namespace, "name": pod,
                "kind": {"group": "", "version": "v1", "kind": "Pod"},
                "object": {
                    "apiVersion": "v1", "kind": "Pod",
                    "metadata": {
                        "name": pod, "namespace": namespace,
                        "annotations": {f"{domain}/{name}": text for name, text in asked.items()}},
                    "spec": {"containers": [{"name": "app", "image": "example.test/app:1", "command": ["/app"]}]}}}}
        trust = ssl.create_default_context()
        trust.check_hostname = False
        trust.verify_mode = ssl.CERT_NONE
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust))
        request = urllib.request.Request(
            f"https://127.0.0.1:{self.port}{path}?timeout=30s", json.dumps(review).encode(),
            {"Content-Type": "application/json"})
        with opener.open(request, timeout=TIMEOUT) as answer:
            return json.load(answer)["response"]
