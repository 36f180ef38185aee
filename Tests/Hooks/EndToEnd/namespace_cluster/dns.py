"""Cluster DNS: dnsmasq, with a hosts file that follows Services and EndpointSlices."""

import contextlib
import http.client
import signal
import time

from . import daemons


def serve(folder, get):
    """Serves names forever. `get` returns the object at a path of the API server."""
    hosts = folder / "hosts"
    hosts.write_text("")
    server = daemons.start(folder, "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
                           "--local=/#/", f"--addn-hosts={hosts}")
    while True:
        time.sleep(1)
        with contextlib.suppress(OSError, http.client.HTTPException):
            records = "".join(_records(get("/api/v1/services")["items"],
                                       get("/apis/discovery.k8s.io/v1/endpointslices")["items"]))
            if records != hosts.read_text():
                hosts.write_text(records)
                server.send_signal(signal.SIGHUP)


def _records(services, slices):
    headless = set()
    for service in services:
        name = _domain(service["metadata"]["name"], service)
        address = service["spec"].get("clusterIP")
        if address == "None":
            headless.add(name)
        elif address:
            yield f"{address} {name}\n"
    for item in slices:
        name = _domain(item["metadata"].get("labels", {}).get("kubernetes.io/service-name"), item)
        for endpoint in item["endpoints"] or []:
            if name in headless and endpoint["conditions"].get("ready"):
                own_name = f" {endpoint['hostname']}.{name}" if "hostname" in endpoint else ""
                yield f"{endpoint['addresses'][0]} {name}{own_name}\n"


def _domain(service, item):
    return f"{service}.{item['metadata']['namespace']}.svc.cluster.local"
