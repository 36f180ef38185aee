"""`make e2e`: runs scenarios against both hooks on a cluster with real kubelets.

    make e2e                                   the core, with Leases as the store; see scenarios/__init__.py
    make e2e ONLY=all                          everything
    make e2e ONLY=all SKIP=chaos               everything but ten minutes of random faults
    make e2e STORE=redis                       those of the core that do not need another store
    make e2e STORE=etcd                        the same with the locks in etcd and the permits in Redis
    make e2e ONLY="rollouts cut-off/plain"     groups or single scenarios
    make e2e ONLY=cortex-api                   the Pod of cortex-api, whose four programs are built only for this group
    make e2e ONLY=upgrade FROM=REVISION        from the chart and the programs of that revision to the working tree
    make e2e ONLY=chaos SEED=7 CHAOS_SECONDS=120
    make e2e ONLY=hostile-load LOAD_SECONDS=60
"""

import argparse
import contextlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time
import traceback

import environment
import installation
from case import SCENARIOS, Case
from commands import ROOT, CommandError, wait_until
from heartbeats import Failure
from monitoring import Prometheus
from namespace_cluster.backend import NamespaceCluster
from scenarios import FAILURES
from workloads import KINDS, SELECTOR

LOGS = ROOT / ".build/log/e2e"
# Seconds between the starts of two scenarios. Starting Pods is what costs CPU time.
STAGGER = 4
TIMELINE_LINES = 30
# The longest time limit of a short scenario, in seconds.
SHORT_LIMIT = 300
# Groups that spend an hour waiting for Kubernetes' timeouts, and what uses this hour on a second cluster.
# All other scenarios have the machine to themselves.
WAITING_GROUPS = {"evictions", "http-kvs", "leases", "on-call", "availability", "off-switch", "idle-keys"}
ON_SECOND_CLUSTER = {"availability/webhooks-gone", "witness/api-server-down-for-ten-minutes",
                     "slow-writes", "chaos", "cortex-api", "stores", "upgrade", "install"}
# This scenario checks that `make uninstall` leaves nothing, so it must see the objects of the earlier scenarios.
STAYS_ON_FIRST_CLUSTER = "install/uninstall-and-install"


class Runner:
    """Runs scenarios and prints one line for each."""

    def __init__(self, cluster, options):
        self.cluster = cluster
        self.options = options
        self.passed = []
        self.errors = []
        self._webhook = {}

    def run_all(self, selected):
        # An interrupted run leaves these behind in a cluster that is kept.
        self.cluster.kubectl("delete", KINDS, "--all-namespaces", f"--selector={SELECTOR}", "--now", "--wait=false")
        self._run_side_by_side([scenario for scenario in selected if not scenario.alone])
        alone = [scenario for scenario in selected if scenario.alone]
        can_start = isinstance(self.cluster, NamespaceCluster) and not (self.options.keep or self.options.attach)
        moved = for_second_cluster(alone) if can_start else []
        staying = [scenario for scenario in alone if scenario not in moved]
        for is_waiting, stretch in itertools.groupby(staying, key=lambda scenario: scenario.group in WAITING_GROUPS):
            with contextlib.ExitStack() as stack:
                if is_waiting and moved:
                    stack.enter_context(self._running_on_second_cluster(moved))
                    moved = []
                for scenario in stretch:
                    self._prepare_to_run_alone(scenario)
                    self._run(scenario)

    @contextlib.contextmanager
    def _running_on_second_cluster(self, selected):
        """Runs scenarios in another process during a `with` block, whose end waits for them."""
        by_name = {scenario.name: scenario for scenario in selected}
        options = [f"--{name}={getattr(self.options, name)}" for name in ("programs", "manifests", "store", "seed")]

        def relay(lines):
            for line in lines:
                print(f"{line.rstrip()}  [second cluster]\n", end="", flush=True)
                if line.startswith("PASS  "):
                    self.passed.append(by_name[line.split()[1]])

        # The process has its own session, because a second SIGINT from Ctrl-C could interrupt the removal of its cluster.
        command = ["setpriv", "--pdeathsig=INT", sys.executable, "-B", __file__, *options, *by_name]
        with subprocess.Popen(command, text=True, start_new_session=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            reader = threading.Thread(target=relay, args=[process.stdout], daemon=True)
            reader.start()
            try:
                yield
                process.wait()
            finally:
                process.send_signal(signal.SIGINT)
                process.wait()
                reader.join()
        if process.returncode and all(scenario in self.passed for scenario in selected):
            self.errors.append(f"the run on the second cluster ended with status {process.returncode}")

    def _run_side_by_side(self, selected):
        slots = threading.Semaphore(self.options.jobs)

        def run_in_slot(scenario):
            try:
                self._run(scenario)
            finally:
                slots.release()

        # Daemon threads, so that Ctrl-C does not wait for them. The longest scenarios start first.
        threads = [threading.Thread(target=run_in_slot, args=[scenario], daemon=True)
                   for scenario in sorted(selected, key=lambda scenario: -scenario.limit)]
        for thread in threads:
            slots.acquire()
            thread.start()
            time.sleep(STAGGER)
        for thread in threads:
            thread.join()

    def _prepare_to_run_alone(self, scenario):
        if scenario.webhook != self._webhook:
            self.cluster.hooks.install(scenario.webhook)
            self._webhook = scenario.webhook
        pods = ["get", "pods", "--all-namespaces", f"--selector={SELECTOR}", "--output=name"]
        wait_until("the Pods of earlier scenarios to end", lambda: not self.cluster.kubectl(*pods).stdout, interval=1)

    def _run(self, scenario):
        case = Case(self.cluster, scenario, self.options.seed)
        try:
            case.set_up()
            figures = scenario.function(case) + case.check_alerts()
        except (Failure, CommandError, TimeoutError, subprocess.TimeoutExpired) as error:
            self._report_failure(scenario, case, f"{error}\n{error.__cause__ or ''}")
        except Exception:
            self._report_failure(scenario, case, traceback.format_exc())
        else:
            self.passed.append(scenario)
            self._print("PASS", scenario, case, figures)
        finally:
            case.tear_down()

    def _report_failure(self, scenario, case, reason):
        folder, timeline = LOGS / scenario.name, case.timeline()
        details = [*timeline[-TIMELINE_LINES:], f"diagnostics: {folder}"]
        self._print("FAIL", scenario, case, "\n        ".join([reason.strip(), *details]))
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(case.folder, folder / "heartbeats")
        (folder / "timeline.txt").write_text("\n".join([reason, f"0.00 is {case.started:.3f}", *timeline, ""]))
        self.cluster.collect_diagnostics(folder, case.diagnosed)

    @staticmethod
    def _print(result, scenario, case, text):
        # One write, so that the lines of different threads do not mix.
        print(f"{result}  {scenario.name:<44} {time.time() - case.started:4.0f} s  {text}\n", end="", flush=True)


def for_second_cluster(alone):
    """Returns the scenarios that run on a second cluster: none, unless the first one has a wait for them to use."""
    movable = [scenario for scenario in alone
               if {scenario.group, scenario.name} & ON_SECOND_CLUSTER and scenario.name != STAYS_ON_FIRST_CLUSTER]
    return movable if any(scenario.group in WAITING_GROUPS for scenario in alone if scenario not in movable) else []


def names_of(scenario):
    """Returns the words that select a scenario."""
    is_core = (not scenario.alone and scenario.limit <= SHORT_LIMIT) or scenario.name in FAILURES.values()
    return {"all", scenario.group, scenario.name, *(["core"] if is_core else [])}


def matching(words):
    """Returns the scenarios that the words name: `all`, `core`, a group or a full name."""
    known = {name for scenario in SCENARIOS for name in names_of(scenario)}
    if unknown := set(words) - known:
        sys.exit(f"unknown scenarios: {', '.join(sorted(unknown))}. Choose from:\n" + "\n".join(sorted(known)))
    return [scenario for scenario in SCENARIOS if names_of(scenario) & set(words)]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    environment.add_arguments(parser)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000), help="of random faults and delays")
    parser.add_argument("--jobs", type=int, default=10, help="how many scenarios run side by side")
    parser.add_argument("--skip", default=os.environ.get("SKIP", ""), help="groups or scenarios to leave out")
    parser.add_argument("--list", action="store_true", help="print the selected scenarios instead of running them")
    parser.add_argument("only", nargs="*", default=["core"], help="groups, scenarios, `all` or `core`, which is the default")
    options = parser.parse_args()
    skipped = matching(options.skip.split())
    selected = [scenario for scenario in matching(options.only)
                if scenario not in skipped and scenario.store in (None, options.store)]
    if not selected:
        sys.exit(f"no selected scenario is left: SKIP names them, or they do not run with STORE={options.store}")
    if options.list:
        print(*(scenario.name for scenario in selected), sep="\n")
        return

    started = time.monotonic()
    with environment.cluster(options) as cluster, Prometheus(cluster).running() as cluster.prometheus:
        print(f"{len(selected)} scenarios, seed {options.seed}", flush=True)
        runner = Runner(cluster, options)
        runner.run_all(selected)
        failed = [scenario.name for scenario in selected if scenario not in runner.passed]
        if failed:
            folder = LOGS / cluster.state.name
            cluster.collect_diagnostics(folder, [*installation.HOOKS, installation.ETCD, installation.QUEUE])
            for node in cluster.nodes:
                (folder / f"{node}.log").write_text(cluster.node_log(node))
            print(f"Diagnostics of the cluster: {folder}", flush=True)
    print(f"{len(runner.passed)} of {len(selected)} scenarios passed in {time.monotonic() - started:.0f} s")
    if failed:
        sys.exit(f"Repeat the failed ones with: make e2e STORE={options.store} SEED={options.seed}"
                 f" ONLY=\"{' '.join(failed)}\"")
    if runner.errors:
        sys.exit("\n".join(runner.errors))


if __name__ == "__main__":
    main()
