"""The weaker fences still work when they are chosen explicitly, and every admission warns about them."""

from case import require, scenario


@scenario(webhook={"FENCE": "liveness"})
def liveness(case):
    warnings = case.create("holder")
    case.wait_for_heartbeat("holder")
    with case.partitioned("holder") as cut:
        stopped = case.wait_for_stop("holder").end
    require(any("liveness" in warning for warning in warnings), f"no warning names the fence: {warnings}")
    return f"warned, stopped {stopped - cut:.1f} s after the cut"


@scenario(webhook={"ENABLE_SIDECAR_CONTAINERS": "false"})
def ordinary_sidecar(case):
    warnings = case.create("holder")
    case.wait_for_heartbeat("holder")
    require(len(case.pod("holder")["spec"]["containers"]) == 2, "the sidecar is not an ordinary container")
    require(any("sidecar" in warning for warning in warnings), f"no warning names the option: {warnings}")
    return "warned, runs"
