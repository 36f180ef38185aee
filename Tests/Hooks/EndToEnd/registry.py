"""Runs a real registry (Distribution) over plain HTTP, and pushes images to it."""

import contextlib
import hashlib
import json
import re
import subprocess
import urllib.request

from commands import wait_until

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"


@contextlib.contextmanager
def serving(folder, host, port=0):
    """Runs a server for a `with` block, whose value is its host:port. Servers with one folder share their images."""
    folder.mkdir(exist_ok=True)
    configuration, log = folder / f"{host}.json", folder / f"{host}.log"
    configuration.write_text(json.dumps({"version": "0.1", "http": {"addr": f"{host}:{port}"},
                                         "storage": {"filesystem": {"rootdirectory": str(folder)}}}))
    with log.open("wb") as output, subprocess.Popen(
            ["setpriv", "--pdeathsig=KILL", "docker-registry", "serve", configuration],
            stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True) as server:
        try:
            yield wait_until("the registry", lambda: re.search(r"listening on ([\d.:]+)", log.read_text()))[1]
        finally:
            server.kill()


def push(address, repository, tag, configuration, layers):
    """Pushes an image. `configuration` is its OCI configuration without `rootfs`, and each layer is a tar archive."""
    url = f"http://{address}/v2/{repository}"
    layers = [_upload(url, "application/vnd.oci.image.layer.v1.tar", layer) for layer in layers]
    configuration = {**configuration, "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}}
    manifest = {"schemaVersion": 2, "mediaType": MANIFEST_TYPE, "layers": layers,
                "config": _upload(url, "application/vnd.oci.image.config.v1+json", json.dumps(configuration).encode())}
    _request("PUT", f"{url}/manifests/{tag}", json.dumps(manifest).encode(), MANIFEST_TYPE)


def push_index(address: str, repository: str, tag: str, tags: dict[str, str]) -> None:
    """Pushes an index of images in the same repository. `tags` maps each architecture to the tag of its image."""
    url, media_type = f"http://{address}/v2/{repository}/manifests", "application/vnd.oci.image.index.v1+json"
    entries = []
    for architecture, source in tags.items():
        headers = _request("HEAD", f"{url}/{source}")
        entries.append({"mediaType": MANIFEST_TYPE, "digest": headers["Docker-Content-Digest"],
                        "size": int(headers["Content-Length"]), "platform": {"os": "linux", "architecture": architecture}})
    index = {"schemaVersion": 2, "mediaType": media_type, "manifests": entries}
    _request("PUT", f"{url}/{tag}", json.dumps(index).encode(), media_type)


def _upload(url, media_type, content):
    digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
    location = _request("POST", f"{url}/blobs/uploads/")["Location"]
    _request("PUT", f"{location}&digest={digest}", content)
    return {"mediaType": media_type, "digest": digest, "size": len(content)}


def _request(method, url, content=b"", media_type="application/octet-stream"):
    request = urllib.request.Request(url, content, {"Content-Type": media_type, "Accept": MANIFEST_TYPE}, method=method)
    with urllib.request.urlopen(request, timeout=60) as response:
        return response.headers
