"""A key is free once the guarded containers have ended for good, whatever other containers do."""

from case import require, scenario
from workloads import EXPIRATION, KEY, application, container, job, lock, permit, shell

DRAIN = 25
# What a busy machine may add. Benchmarks/kubelets has the real limit.
SLACK = 10


def proxy(drain=0, **fields):
    """Returns a stand-in for a mesh's proxy. It ends only some seconds after its stop signal."""
    return container("istio-proxy", command=shell(f"trap 'sleep {drain}; exit 0' TERM; sleep 3600 & wait"), **fields)


def compare(case, handover):
    """Calls `handover(key, has_proxy)` without and with the other container, and returns the figures."""
    plain, beside = (handover(key, key == "beside") for key in ("plain", "beside"))
    for key in ("plain", "beside"):
        case.history(key).require_no_overlap(pods=2)
    figures = f"gap {beside:.2f} s beside the other container, and {plain:.2f} s without it"
    require(beside < plain + SLACK, figures)
    case.measure(beside - plain)
    return f"{figures}; overlap 0"


def between_jobs(case, template, source="app", **fields):
    """`template(key, proxies)` returns the Pod of two Jobs. The gap begins when the container `source` ends."""
    def handover(key, has_proxy):
        for name in ("first", "second"):
            workload = job(template(key, [proxy()] if has_proxy else []), **fields)
            workload["metadata"] = workload["metadata"] | {"name": f"{key}-{name}"}
            case.apply(workload)
        case.wait("both Jobs to run", lambda: len(case.history(key).pods) == 2, timeout=90, interval=0.2)
        first, second = case.history(key).pods
        return case.history(key).of(second)[0].start - case.history(key).of(first, source)[0].end
    return compare(case, handover)


def work(key, options="", **fields):
    return application(f"--lifetime 8 {options}", key=key, **fields)


@scenario(limit=240)
def job_beside_a_proxy(case):
    return between_jobs(case, lambda key, proxies: case.template(
        work(key), *proxies, annotations=lock(key), restartPolicy="Never"))


@scenario(limit=240)
def failed_job_with_a_permit(case):
    return between_jobs(case, lambda key, proxies: case.template(
        work(key, "--exit-code 1"), *proxies, annotations=permit(1, key), restartPolicy="Never"), backoffLimit=0)


@scenario(limit=240)
def job_with_only_a_guarded_init_container(case):
    return between_jobs(case, lambda key, proxies: case.template(
        container("report", command=shell("true")), *proxies, initContainers=[work(key, name="migrate")],
        annotations=lock(key, unguarded_containers="report"), restartPolicy="Never"), source="migrate")


@scenario(limit=240)
def job_with_a_guarded_native_sidecar(case):
    figures = between_jobs(case, lambda key, proxies: case.template(
        work(key), *proxies, initContainers=[application("--linger 3", name="helper", key=key, restartPolicy="Always")],
        annotations=lock(key), restartPolicy="Never"))
    history = case.history("beside")
    helper, app = (history.of(history.pods[0], name)[0] for name in ("helper", "app"))
    require(helper.end > app.end + 2.9, "the native sidecar had no time to finish")
    return figures


@scenario()
def job_that_cannot_retry_gives_way(case):
    """Its controller waits for the proxy, so the retry never comes."""
    for name, options in (("first", "--exit-code 1"), ("second", "")):
        workload = job(case.template(work(KEY, options), proxy(), annotations=lock(start_timeout=20), restartPolicy="Never"))
        workload["metadata"] = workload["metadata"] | {"name": name}
        case.apply(workload)
    case.wait("the reason", lambda: "until the unguarded containers end" in case.events("first").get("CannotStart", ""))
    case.wait("both Jobs to run", lambda: len(case.history().pods) == 2, timeout=90)
    case.history().require_no_overlap(pods=2)
    return f"an Event said why, and the next Job ran after {case.history().gaps()[0]:.0f} s"


def after_a_deletion(case, guard, is_native):
    def handover(key, has_proxy):
        others = [proxy(DRAIN, **({"restartPolicy": "Always"} if is_native else {}))] if has_proxy else []
        containers = [application(key=key), *([] if is_native else others)]
        fields = {"annotations": guard(key), "initContainers": others if is_native else []}
        case.create(f"{key}-holder", *containers, **fields)
        case.wait_for_heartbeat(key=key)
        case.start_standby(f"{key}-standby", *containers, **fields)
        case.wait_for_event(f"{key}-standby", "WaitingForLock")
        case.delete(f"{key}-holder")
        case.wait_for_heartbeat(f"{key}-standby", key=key)
        return case.history(key).handover(f"{key}-holder", f"{key}-standby")
    return compare(case, handover)


@scenario(limit=240)
def proxy_drains(case):
    return after_a_deletion(case, lock, is_native=False)


@scenario(limit=240)
def native_proxy_drains_with_both_hooks(case):
    return after_a_deletion(case, lambda key: lock(key) | permit(1, key), is_native=True)


@scenario()
def only_the_group_of_the_proxy_reaches_the_store(case):
    """Istio redirects the connections of all other groups to its proxy, which may be down."""
    case.create("holder", application(), proxy(securityContext={"runAsUser": 1337, "runAsGroup": 1337}))
    case.wait_for_heartbeat("holder")
    with case.cluster.partitioned(case.pod("holder"), but_group=1337):
        case.sleep(EXPIRATION + 10)
        case.require_undisturbed("holder")
    return "the sidecar renewed its lock"
