"""Does the work of Kubernetes' external-attacher and of a cloud's API, until its standard input ends."""

import http.client
import json
import pathlib
import select
import ssl
import sys
from typing import Any

from . import devices

ATTACHMENTS = "/apis/storage.k8s.io/v1/volumeattachments"
FINALIZER = "csi.test/attacher"
INTERVAL = 0.3


class Attacher:
    """A VolumeAttachment goes away only after its disk has been detached."""

    def __init__(self, kubeconfig: pathlib.Path) -> None:
        settings = json.loads(kubeconfig.read_text())
        cluster = settings["clusters"][0]["cluster"]
        self._token = settings["users"][0]["user"]["token"]
        self._connection = http.client.HTTPSConnection(
            cluster["server"].removeprefix("https://"), timeout=30,
            context=ssl.create_default_context(cafile=cluster["certificate-authority"]))

    def reconcile(self) -> None:
        for attachment in self._request("GET", ATTACHMENTS)["items"]:
            spec, path = attachment["spec"], f"{ATTACHMENTS}/{attachment['metadata']['name']}"
            if "deletionTimestamp" in attachment["metadata"]:
                if spec["attacher"] == devices.REVOKING:
                    volume = self._request("GET", f"/api/v1/persistentvolumes/{spec['source']['persistentVolumeName']}")
                    devices.revoke(pathlib.Path(volume["spec"]["csi"]["volumeHandle"]), spec["nodeName"])
                self._request("PATCH", path, {"metadata": {"finalizers": None}})
            elif spec["attacher"] in devices.DRIVERS and not attachment["status"]["attached"]:
                self._request("PATCH", path, {"metadata": {"finalizers": [FINALIZER]}})
                self._request("PATCH", f"{path}/status", {"status": {"attached": True}})

    def _request(self, method: str, path: str, patch: dict[str, Any] | None = None) -> Any:
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": "application/merge-patch+json"}
        self._connection.request(method, path, json.dumps(patch) if patch else None, headers)
        return json.load(self._connection.getresponse())


def main(kubeconfig: pathlib.Path) -> None:
    attacher = Attacher(kubeconfig)
    while not select.select([sys.stdin], [], [], INTERVAL)[0]:
        attacher.reconcile()


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
