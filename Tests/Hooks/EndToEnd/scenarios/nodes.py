"""The fence does not depend on the kubelet."""

from case import scenario
from workloads import LOCK_SIDECAR, application, lock


@scenario(alone=True)
def kubelet_stopped(case):
    """One holder on the node is cut off and stops. Another is healthy, and outlasts the kubelet's restart."""
    case.create("bystander", application(key="other"), annotations=lock("other"), node=case.holder_node)
    case.start_pair(application("--ignore-term"))
    case.wait_for_heartbeat("bystander", key="other")
    case.note("stop the kubelet")
    case.cluster.stop_kubelet(case.holder_node)
    try:
        with case.partitioned("holder"):
            case.expect_handover()
    finally:
        case.note("start the kubelet")
        case.cluster.start_kubelet(case.holder_node)
    case.wait_for_restart("holder", "app")
    case.sleep(3)
    case.require_undisturbed("bystander", key="other")
    return f"{case.expect_handover()}; a healthy holder kept running"


@scenario(alone=True)
def node_dies(case):
    """When the node is back, its Pod must not trust the grant that it had before."""
    case.start_pair()
    case.note("kill the node")
    case.cluster.kill_node(case.holder_node)
    try:
        case.expect_handover()
    finally:
        case.note("start the node")
        case.cluster.start_node(case.holder_node)
    case.wait_for_restart("holder", LOCK_SIDECAR)
    case.sleep(5)
    return case.expect_handover()
