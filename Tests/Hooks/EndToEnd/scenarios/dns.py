"""Pods that do not use the cluster's DNS are guarded like others, and keep their own resolver."""

from case import is_ready, require, scenario
from workloads import application


def start_and_compare_resolvers(case, **spec):
    case.start_pair(**spec)
    case.create("unguarded", application(key="unguarded"), annotations={}, node=case.holder_node, **spec)
    case.wait_for_pod("unguarded", "to be Ready", is_ready)
    case.wait_for_pod("holder", "to be Ready", is_ready)
    expected, found = (case.execute(name, "cat /etc/resolv.conf") for name in ("unguarded", "holder"))
    require(found == expected, f"the application's resolv.conf is {found!r} instead of {expected!r}")


@scenario()
def host_network(case):
    start_and_compare_resolvers(case, hostNetwork=True)
    return case.expect_fencing()


@scenario()
def policy_default(case):
    start_and_compare_resolvers(case, dnsPolicy="Default")
    case.delete("holder")
    return case.expect_handover()


@scenario()
def policy_none(case):
    start_and_compare_resolvers(case, dnsPolicy="None", dnsConfig={"nameservers": ["192.0.2.1"]})
    case.delete("holder")
    return case.expect_handover()
