"""Sends the example Pod to a rendered webhook, as the API server would."""

import base64
import copy
import http.client
import json
import socket
import ssl
import uuid

from dependencies import ADDRESS, ROOT  # It extends sys.path.

# isort: split
from control_plane import ADMISSION
from manifest_checks import documents
from pods import ManifestError
from testbed import TIMEOUT


def admitted(webhook, pod, **changes):
    """Returns the (metadata, spec) of the example Pod after admission.

    - webhook: The MutatingWebhookConfiguration whose server runs in `pod`.
    - changes: Fields to override in the Pod's spec.
    """
    _, stored = pod.dependencies.api.request(
        "GET", f"{ADMISSION}/mutatingwebhookconfigurations/{webhook['metadata']['name']}")
    target = stored["webhooks"][0]["clientConfig"]["service"]
    if "path" not in target:
        raise ManifestError("the webhook is ready, but has not written its path")
    example = ROOT / "cluster/applications" / target["name"] / "examples/deployment.yaml"
    metadata, spec = copy.deepcopy(documents.pod_template(documents.load(example)[0]))
    # No lease expires while the Pod is checked.
    metadata["annotations"][f"{target['name']}.kaidotio.github.io/expiration"] = "3600"
    subject = {"apiVersion": "v1", "kind": "Pod", "spec": {**spec, **changes},
               "metadata": {"name": "example", "namespace": "default", **metadata}}
    response = send_review(webhook, target, pod, {
        "uid": str(uuid.uuid4()), "operation": "CREATE", "name": "example", "namespace": "default",
        "kind": {"group": "", "version": "v1", "kind": "Pod"},
        "resource": {"group": "", "version": "v1", "resource": "pods"},
        "userInfo": {"username": "test"}, "dryRun": False, "object": subject})
    if not response["allowed"] or "patch" not in response:
        raise ManifestError(f"the webhook returned {response}")
    for edit in json.loads(base64.b64decode(response["patch"])):
        apply(edit, subject)
    return subject["metadata"], subject["spec"]


def send_review(webhook, target, pod, request):
    dependencies = pod.dependencies
    service = dependencies.named("Service", target["name"])
    (port,) = [entry["targetPort"] for entry in service["spec"]["ports"] if entry["port"] == target["port"]]
    source = webhook["metadata"]["annotations"]["cert-manager.io/inject-ca-from"].partition("/")[2]
    authority = dependencies.secret(dependencies.named("Certificate", source)["spec"]["secretName"])["ca.crt"]
    host = f"{target['name']}.{target['namespace']}.svc"
    connection = http.client.HTTPSConnection(host)
    connection.sock = ssl.create_default_context(cadata=authority).wrap_socket(
        socket.create_connection((ADDRESS, pod.containers[0].port(port)), TIMEOUT),
        server_hostname=host)
    try:
        connection.request("POST", f"{target['path']}?timeout=30s", json.dumps({
            "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}),
            {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status != 200:
            raise ManifestError(f"the webhook returned {response.status} at {target['path']}")
        return json.loads(response.read())["response"]
    finally:
        connection.close()


def apply(edit, document):
    """Applies one JSON Patch operation of the kinds that the hooks use."""
    *parents, last = [part.replace("~1", "/").replace("~0", "~") for part in edit["path"].split("/")[1:]]
    for part in parents:
        document = document[int(part) if isinstance(document, list) else part]
    if edit["op"] == "add" and isinstance(document, list):
        document.insert(len(document) if last == "-" else int(last), edit["value"])
    elif edit["op"] in ("add", "replace"):
        document[int(last) if isinstance(document, list) else last] = edit["value"]
    else:
        raise ManifestError(f"the webhook's patch has {edit}")
