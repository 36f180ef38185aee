"""A third-party chart is adopted, released and rolled back with Helm, and with nothing but the three annotations."""

import json
import pathlib
import time

from case import require, scenario
from workloads import FOLDER, LOCK_DOMAIN, PORT, SELECTOR

from .releases import annotations, wait_until_blocked

CHART = pathlib.Path(__file__).parents[1] / "charts/application"


def image(case, version):
    """The chart has no `command`. The application takes eight seconds to stop."""
    script = f"exec /beat --file {FOLDER}/$COMPONENT --name $HOSTNAME/{version} --listen {PORT} --linger 8"
    return case.cluster.images.publish(f"{case.namespace}-{version}", entrypoint=["sh", "-c", script],
                                       files={"/etc/passwd": b"root:x:0:0::/:/bin/sh\n"})


def helm(case, *words, values=None):
    case.note(f"helm {' '.join(words)}")
    if values:
        file = case.folder / "values.json"
        file.write_text(json.dumps(values | {"folder": str(case.folder)}))
        words = (*words, CHART, f"--values={file}")
    return case.cluster.client("helm", *words, f"--namespace={case.namespace}", check=False)


def expect_version(case, done, version, since, component="web"):
    require(done.returncode == 0 and "overlap" not in done.stderr, f"Helm failed or warned: {done.stderr}")
    case.wait(f"{version} to run", lambda: any(
        run.start > since for run in case.history(component).since(time.time() - 1, version)))


def guarded_pods(case):
    """Returns the Pods that run their application under the guard."""
    # A Pod that has handed over a moment ago has recent heartbeats too.
    began = time.time()
    case.sleep(1)
    running = {run.pod for name in ("web", "streaming", "worker") for run in case.history(name).since(began)}
    return [pod for pod in case.list("pods", f"{LOCK_DOMAIN}/managed") if pod["metadata"]["name"] in running]


def adopt_and_release(case, **values):
    first, second = image(case, "v1"), image(case, "v2")
    wait, guard = ("--wait", "--timeout=120s"), {"podAnnotations": annotations()}
    steps = [(("install", "chart"), {"image": first}, "v1"), (("upgrade", "chart"), {"image": first} | guard, "v1"),
             (("upgrade", "chart"), {"image": second} | guard, "v2"), (("rollback", "chart", "2"), None, "v1")]
    strategies = set()
    for number, (words, changes, version) in enumerate(steps):
        since = time.time()
        expect_version(case, helm(case, *words, *wait, values=changes and values | changes), version, since)
        require(len(guarded_pods(case)) == min(number, 1), f"the wrong Pod runs after step {number}")
        strategies.add(json.dumps(case.get(values.get("kind", "Deployment"), "web")["spec"].get("strategy")))
    require(len(strategies) == 1, f"the strategy was changed: {strategies}")
    history = case.history("web")
    # The Pods of a StatefulSet have one name, so this looks at the runs.
    require(all(before.end < after.start for before, after in zip(history.runs, history.runs[1:], strict=False)),
            f"overlap: {history.runs}")
    require(sum(run.source != "init" for run in history.runs) == len(steps), f"needless restarts: {history.runs}")
    return f"overlap 0, gaps {', '.join(f'{gap:.1f}' for gap in history.gaps())} s"


@scenario(limit=300)
def no_command(case):
    return adopt_and_release(case)


@scenario(limit=360)
def attached_volume(case):
    return adopt_and_release(case, claim=case.create_disk()["persistentVolumeClaim"]["claimName"])


@scenario(limit=360)
def recreate(case):
    return adopt_and_release(case, strategy="Recreate", claim=case.create_disk()["persistentVolumeClaim"]["claimName"])


@scenario(limit=360)
def stateful_set(case):
    return adopt_and_release(case, kind="StatefulSet")


@scenario(limit=360)
def pull_always(case):
    return adopt_and_release(case, pullPolicy="Always")


@scenario(limit=360)
def init_containers(case):
    return adopt_and_release(case, initContainers=True)


@scenario(limit=600, alone=True)
def one_value_for_three_deployments(case):
    names = ["web", "streaming", "worker"]
    values = {"components": names, "image": image(case, "v1")}

    def require_all_run():
        """Returns the adopted ones. The first adoption can finish before Helm has annotated the next Deployment."""
        for name in names:
            case.wait_for_heartbeat(key=name, timeout=90)
        case.sleep(20)
        for name in names:
            require(case.history(name).since(time.time() - 1), f"{name} has stopped")
        return {pod["metadata"]["labels"]["component"] for pod in guarded_pods(case)}

    require(helm(case, "install", "chart", "--wait", values=values).returncode == 0, "the installation failed")
    values["podAnnotations"] = annotations()
    done = helm(case, "upgrade", "chart", values=values)
    require(done.returncode == 0 and "the key is taken by Deployment" in done.stderr, f"no warning: {done.stderr}")
    adopted = require_all_run()
    wait_until_blocked(case, "give each workload its own key")
    require(helm(case, "upgrade", "chart", values=values | {"image": image(case, "v2")}).returncode == 0, "the release failed")
    adopted |= require_all_run()
    require(helm(case, "rollback", "chart", "2").returncode == 0, "the rollback failed")
    adopted |= require_all_run()
    for node in case.cluster.nodes:
        case.note(f"drain {node}")
        try:
            case.cluster.kubectl("drain", node, f"--pod-selector={SELECTOR}", "--delete-emptydir-data", "--timeout=60s")
        finally:
            case.cluster.kubectl("uncordon", node)
        adopted |= require_all_run()
    require(len(adopted) <= 1, f"the key moved between {adopted}")
    return f"{len(adopted)} adopted, and all three ran, also after two drains"


@scenario(limit=360)
def one_value_for_three_that_stop_first(case):
    names = ["web", "streaming", "worker"]
    values = {"components": names, "image": image(case, "v1"), "strategy": "Recreate"}
    require(helm(case, "install", "chart", "--wait", values=values).returncode == 0, "the installation failed")
    done = helm(case, "upgrade", "chart", values=values | {"podAnnotations": annotations()})
    require("would stop the application" in done.stderr, f"it was not refused: {done.stderr}")
    case.wait("one guarded Pod", lambda: len(guarded_pods(case)) == 1)
    for name in names:
        case.wait_for_heartbeat(key=name)
    return "two were refused, and all three run"
