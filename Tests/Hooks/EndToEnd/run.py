"""`make e2e-api`: runs the end-to-end tests in a local control plane, or in the cluster that KUBECONFIG names.

Usage: run.py [CLASS…], for example `run.py Pods Outages`; the default is all of test_cluster.py.

WEBHOOK_HOST is the name or address at which the API server reaches this machine. The default is the gateway of kind's
network, host.minikube.internal, or the address from which this machine connects to the API server.
"""

import os
import pathlib
import sys
import unittest

# Taken out of the environment, so that nothing else uses it by accident.
KUBECONFIG = os.environ.pop("KUBECONFIG", "")
if KUBECONFIG:
    os.environ["END_TO_END_KUBECONFIG"] = KUBECONFIG

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "Support/python"))

import fixture  # noqa: E402
from existing_cluster import ExistingCluster  # noqa: E402
from test_cluster import CASES  # noqa: E402

NEEDS_A_KUBELET = ("what the containers of a Pod notice (gate, fence, restarts, probes): it takes a kubelet with the"
                   " hooks' images; `make e2e` tests it")


class ReadableResult(unittest.TextTestResult):
    def getDescription(self, test):
        """bare_pods.Pods.test_a_dry_run_takes_nothing is "Pods: a dry run takes nothing"."""
        *_, group, name = test.id().split(".")
        if not name.startswith("test_"):
            # A whole class: "setUpClass (bare_pods.Pods)".
            return name.strip(")")
        return f"{group}: {name.removeprefix('test_').replace('_', ' ')}"


def main():
    # ExistingCluster tests this command itself.
    cases = {case.__name__: case for case in CASES if case is not ExistingCluster}
    if unknown := set(sys.argv[1:]) - set(cases):
        sys.exit(f"unknown tests: {', '.join(unknown)}; choose from {', '.join(cases)}")
    tests = unittest.TestSuite(unittest.defaultTestLoader.loadTestsFromTestCase(case) for name, case in cases.items()
                               if name in (sys.argv[1:] or cases))
    try:
        fixture.shared()
        result = unittest.TextTestRunner(stream=sys.stdout, verbosity=2, resultclass=ReadableResult).run(tests)
    except KeyboardInterrupt:
        sys.exit("interrupted: removing what is in the cluster")
    print("Not run:")
    for test, reason in result.skipped:
        print(f"- {result.getDescription(test)}: {reason}")
    print(f"- {NEEDS_A_KUBELET}", flush=True)
    fixture.shared().stop()
    sys.exit(not result.wasSuccessful())


if __name__ == "__main__":
    main()
