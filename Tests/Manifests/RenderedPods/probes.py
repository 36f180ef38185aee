"""Runs a container's probes as the kubelet does."""

import socket
import urllib.error
import urllib.request

from dependencies import ADDRESS
from testbed import TIMEOUT, eventually


def get(url):
    """Returns the status and the text of the response, whatever the status."""
    try:
        response = urllib.request.urlopen(url, timeout=TIMEOUT)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


def connect(port, address=ADDRESS):
    socket.create_connection((address, port), TIMEOUT).close()


def check(spec, container):
    """Waits until the probes of `spec` succeed against `container`."""
    for name in ("startupProbe", "readinessProbe", "livenessProbe"):
        if name in spec:
            try:
                eventually(lambda: succeeds(spec[name], name, container), name)
            except AssertionError:
                raise container.error(f"{name} still fails: {container.log_tail}") from None


def succeeds(probe, name, container):
    container.check()
    if "exec" in probe:
        return container.execute(probe["exec"], TIMEOUT)
    if "tcpSocket" in probe:
        connect(container.port(probe["tcpSocket"]["port"]))
        return True
    port, path = container.port(probe["httpGet"]["port"]), probe["httpGet"].get("path", "/")
    status, _ = get(f"http://{ADDRESS}:{port}{path}")
    if status == 404:
        raise container.error(f"{name}: there is no {path} at port {port}")
    return 200 <= status < 400
