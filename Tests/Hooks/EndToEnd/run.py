"""`make e2e`: all of these tests, with the scripted API server or in the cluster that KUBECONFIG names.

Usage: run.py [MODULE…]; without one, all that make sense there. WEBHOOK_HOST is the name or address at which the API
server reaches this machine, if the guess is wrong: the gateway of kind's network, host.minikube.internal, else the
address from which this machine talks to the API server.
"""

import os
import pathlib
import sys
import unittest

# Taken out of the environment, so that nothing else uses it by accident.
KUBECONFIG = os.environ.pop("KUBECONFIG", "")
if KUBECONFIG:
    os.environ["END_TO_END_KUBECONFIG"] = KUBECONFIG

import stage

# These start API servers of their own.
OF_SCRIPTED = ("test_scripted", "test_elsewhere")
TAKES_A_KUBELET = ("what the containers of a Pod notice (gate, fence, restarts, probes): it takes a kubelet with the"
                   " hooks' images; `make demo` shows it on this machine")


class Sentences(unittest.TextTestResult):
    def getDescription(self, test):
        """test_pods.Pods.test_a_dry_run_takes_nothing is "Pods: a dry run takes nothing"."""
        *_, group, name = test.id().split(".")
        if not name.startswith("test_"):
            # A whole class: "setUpClass (test_pods.Pods)".
            return name.strip(")")
        return f"{group}: {name.removeprefix('test_').replace('_', ' ')}"


def main():
    modules = sys.argv[1:] or sorted(path.stem for path in pathlib.Path(__file__).parent.glob("test_*.py"))
    left_out = [name for name in modules if KUBECONFIG and name in OF_SCRIPTED]
    tests = unittest.defaultTestLoader.loadTestsFromNames([name for name in modules if name not in left_out])
    try:
        stage.shared()
        result = unittest.TextTestRunner(stream=sys.stdout, verbosity=2, resultclass=Sentences).run(tests)
    except KeyboardInterrupt:
        sys.exit("interrupted: removing what is in the cluster")
    print("Not run:")
    for test, reason in result.skipped:
        print(f"- {result.getDescription(test)}: {reason}")
    for name in left_out:
        print(f"- {name}: it is about the scripted API server")
    print(f"- {TAKES_A_KUBELET}", flush=True)
    stage.shared().stop()
    sys.exit(not result.wasSuccessful())


if __name__ == "__main__":
    main()
