"""The cluster's addresses. A bridge in the control plane's namespace connects the nodes."""

import dataclasses

CONTROL_PLANE = "10.88.0.1"
REGISTRY_PORT = 5000
POD_RANGE = "10.89.0.0/16"
SERVICE_RANGE = "10.90.0.0/24"
API_SERVICE = "10.90.0.1"


@dataclasses.dataclass(frozen=True)
class NodeAddresses:
    address: str
    # Fixed, so that the neighbours' ARP caches stay valid when the node restarts.
    mac: str
    pod_range: str


NODES = {f"node-{n}": NodeAddresses(f"10.88.0.1{n}", f"02:00:00:00:00:1{n}", f"10.89.{n}.0/24") for n in (1, 2, 3, 4)}
# These are off until a scenario starts them.
SPARE_NODES = ("node-3", "node-4")
