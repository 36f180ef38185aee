"""Releases of a chart with side containers, a ConfigMap, a moving tag and a disk end in a revision that works."""

import json
import pathlib
import threading
import time

import images
from case import require, scenario
from workloads import FOLDER, KEY, PORT, application, container, deployment, lock, probe, shell

from .releases import annotations, replace
from .rollouts import start, wait_for_rollout

CHART = pathlib.Path(__file__).parents[1] / "charts/dashboard"
BEAT = f"/beat --file {FOLDER}/{KEY} --name $HOSTNAME"
# A Lock follows the kubelet's status, and is written at most every two seconds.
LOCK_DELAY = 20


class Chart:
    """Releases the chart, and samples its Lock meanwhile."""

    def __init__(self, case, rolls_back):
        self.case, self.rolls_back, self.samples = case, rolls_back, []
        self.values = {"folder": str(case.folder), "sideImage": images.BUSYBOX, "podAnnotations": annotations(),
                       "claim": case.create_disk()["persistentVolumeClaim"]["claimName"]}
        (case.folder / "schema").write_text("0")
        (case.folder / "schema").chmod(0o666)
        self.push("v1")
        self.helm("install", "--wait", "--timeout=150s", check=True)
        self.wait_for("v1")
        done = threading.Event()
        sampler = threading.Thread(target=self._sample, args=[done], daemon=True)
        sampler.start()
        case.cleanup.callback(done.set)

    def push(self, version, first="true", schema=0):
        """Moves the tag. The application runs `first`, and exits on a wrong setting or on a newer schema."""
        script = (f"{first}; [ $SETTING = good ] && [ $(cat {FOLDER}/schema) -le {schema} ] || exit 1; "
                  f"exec {BEAT}/{version} --listen {PORT}")
        self.values |= {"image": self.case.cluster.images.publish(self.case.namespace, entrypoint=["sh", "-c", script]),
                        "build": version}

    def helm(self, command, *words, check=False):
        self.case.note(" ".join(["helm", command, *words]))
        if command != "rollback":
            file = self.case.folder / "values.json"
            file.write_text(json.dumps(self.values))
            words = (CHART, f"--values={file}", *words)
        done = self.case.cluster.client("helm", command, "chart", *words, f"--namespace={self.case.namespace}", check=False)
        require(not check or done.returncode == 0, f"helm {command} failed: {done.stderr}")
        return done

    def upgrade(self, fails, timeout=110):
        """Without `--rollback-on-failure`, Helm does not wait."""
        if not self.rolls_back:
            return self.helm("upgrade", check=True)
        done = self.helm("upgrade", "--rollback-on-failure", f"--timeout={timeout}s", check=not fails)
        require(not fails or "rolled back" in done.stderr, f"the release was not rolled back: {done.stdout}{done.stderr}")
        return done

    def wait_for(self, version, since=0.0, timeout=150):
        return self.case.wait(f"{version} to run", lambda: next((
            run for run in self.case.history().since(time.time() - 1, version) if run.start > since), None), timeout, 0.2)

    def wait_for_problem(self, *words):
        """The first problem of the Lock must have all these words."""
        self.case.wait(f"the Lock to say {words}", lambda: any(
            all(word in problem for word in words) for _, _, problem in self.samples), timeout=150)

    def finish(self, version, runs_of):
        """Checks that a revision stays, that `runs_of` says how often others have started, and that the Lock was true."""
        run = self.wait_for(version)
        self.case.sleep(LOCK_DELAY + 5)
        require(self.wait_for(version, timeout=5).start == run.start, f"{version} was restarted")
        history = self.case.history()
        history.require_no_overlap(pods=2)
        for source, count in runs_of.items():
            found = [each for each in history.runs if each.source == source]
            require(len(found) == count, f"{source} ran {len(found)} times instead of {count}")
        # The scripts that crash at once write no heartbeat, so a Lock may be Running for a moment without one.
        runs = [each for each in history.runs if each.source not in ("proxy", "exporter")]
        for instant, state, problem in self.samples:
            earlier = [sample[1] for sample in self.samples if instant - LOCK_DELAY <= sample[0] <= instant]
            ran = any(each.start < instant and each.end > instant - LOCK_DELAY for each in runs)
            ran_throughout = any(each.start < instant - LOCK_DELAY and each.end > instant for each in runs)
            when = f"at {instant - self.case.started:.0f} s"
            require(ran or set(earlier) != {"Running"}, f"the Lock stayed Running {when}, while nothing ran")
            require(state == "Running" or not ran_throughout, f"the Lock was {state} {when}, while the application ran")
            require(state == "Running" or problem, f"the Lock was {state} {when}, without a problem")
        served = [each for each in runs if each.source != "slow"]
        return f"down for {max(b.start - a.end for a, b in zip(served, served[1:], strict=False)):.0f} s; overlap 0"

    def _sample(self, done):
        while not done.wait(4):
            found = self.case.kubectl("get", "lock", KEY, "--output=json", check=False).stdout
            if status := found and json.loads(found).get("status"):
                self.samples.append((time.time(), status["state"], next(iter(status.get("problems", [])), {}).get("message", "")))


def good(case, rolls_back):
    chart = Chart(case, rolls_back)
    chart.push("v2")
    chart.upgrade(fails=False, timeout=150)
    return chart.finish("v2", {"v1": 1})


def crash(case, rolls_back):
    chart, released = Chart(case, rolls_back), time.time()
    chart.push("v2", first="exit 1")
    chart.upgrade(fails=True)
    chart.wait_for("v1", since=released)
    chart.wait_for_problem("falls back to revision 1", "-c app")
    return chart.finish("v1", {"v1": 2})


def slow_crash(case, rolls_back):
    chart, released = Chart(case, rolls_back), time.time()
    chart.push("v2", first=f"{BEAT}/slow --lifetime 30; exit 1")
    chart.upgrade(fails=True, timeout=140)
    chart.wait_for("v1", since=released)
    chart.wait_for_problem("container app runs, but is not Ready")
    return chart.finish("v1", {"v1": 2, "slow": 1})


def wrong_setting(case, rolls_back):
    """The release also brings a new program, which must not run after the rollback."""
    chart, released = Chart(case, rolls_back), time.time()
    chart.push("v2")
    chart.values["setting"] = "wrong"
    chart.upgrade(fails=True, timeout=170)
    chart.wait_for_problem("both fail", "ConfigMap settings")
    if not rolls_back:
        case.wait("the current template to have the key", lambda: any(
            pod["metadata"]["annotations"]["build"] == "v2"
            and pod["metadata"]["name"] in {run.pod for run in case.history().since(time.time() - 1)}
            for pod in case.list("pods")), timeout=90)
        chart.helm("rollback", "1", "--wait", "--timeout=60s", check=True)
    chart.wait_for("v1", since=released, timeout=10)
    return chart.finish("v1", {"v1": 2, "v2": 0})


def late_database(case, rolls_back):
    """The release migrates, and then crashes until its database is back. The old revision exits on the new schema."""
    chart, database = Chart(case, rolls_back), case.folder / "database"
    chart.push("v2", first=f"echo 1 > {FOLDER}/schema; [ -e {FOLDER}/database ] || exit 1", schema=1)

    def restore():
        case.wait("the migration", lambda: (case.folder / "schema").read_text().strip() == "1", timeout=150, interval=0.2)
        case.sleep(35)
        database.touch()

    threading.Thread(target=restore, daemon=True).start()
    chart.upgrade(fails=False, timeout=240)
    chart.wait_for("v2", timeout=240)
    wait_for_rollout(case, "deployment")
    return chart.finish("v2", {"v1": 1})


def register(release, rolls_back):
    def run(case):
        return release(case, rolls_back)

    run.__name__ = release.__name__ + ("_with_rollback" if rolls_back else "")
    scenario(limit=600)(run)


for each_release in (good, crash, slow_crash, wrong_setting, late_database):
    register(each_release, rolls_back=False)
    register(each_release, rolls_back=True)


@scenario(limit=480)
def hot_standbys(case):
    """A broken revision does not replace hot standbys, and a good one makes its Pods standbys again."""
    def release(app):
        terms = lock(policy=None, expiration=60, standby="ready")
        exporter = application(name="exporter")
        return deployment(case.template(app | {"readinessProbe": probe({"httpGet": {"port": PORT}})}, exporter,
                                        annotations=terms), replicas=2)

    old = start(case, release(application(f"--listen {PORT}")))
    released = time.time()
    replace(case, release(container(command=shell("exit 1"))), "release a crash")
    case.wait("the Event", lambda: "RevisionFailed" in case.events("workload"), timeout=180)
    fresh = case.wait_for_heartbeat(source="app")
    require(fresh.start > released and fresh.pod.rpartition("-")[0] == old.rpartition("-")[0], f"{fresh} is no fallback")
    done = case.kubectl("rollout", "status", "deployment/workload", "--timeout=1s", check=False)
    require(done.returncode, "the rollout counts as finished")
    replace(case, release(application(f"--listen {PORT}", env=[{"name": "FIXED", "value": "1"}])), "correct it")
    wait_for_rollout(case, "deployment")
    case.history().require_no_overlap(pods=4)
    return f"the old revision ran again after {case.history().handover(old, fresh.pod):.0f} s; overlap 0"
