"""What the kubelet looks at."""

import socket

from surroundings import ADDRESS
from servers import get, until

# What a busy machine may take until a container is well.
PATIENCE = 40


def connect(port, address=ADDRESS):
    socket.create_connection((address, port), PATIENCE).close()


def check(spec, container):
    """Waits until the probes of `spec` succeed, which `container` answers."""
    for name in ("startupProbe", "readinessProbe", "livenessProbe"):
        if name in spec:
            try:
                until(lambda: succeeds(spec[name], name, container), name, PATIENCE)
            except AssertionError:
                raise container.wrong(f"{name} still fails: {container.end_of_log}") from None


def succeeds(probe, name, container):
    container.check()
    if "exec" in probe:
        return container.execute(probe["exec"], PATIENCE)
    if "tcpSocket" in probe:
        connect(container.port(probe["tcpSocket"]["port"]))
        return True
    port, path = container.port(probe["httpGet"]["port"]), probe["httpGet"].get("path", "/")
    status, _ = get(f"http://{ADDRESS}:{port}{path}")
    if status == 404:
        raise container.wrong(f"{name}: there is no {path} at port {port}")
    return 200 <= status < 400
