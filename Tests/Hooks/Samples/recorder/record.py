"""Records the samples of one release. ../README.md has the command and describes the files.

The chart, the programs and the local cluster are those in the release's checkout.
"""

import argparse
import pathlib
import sys
import unittest

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("checkout", type=pathlib.Path, help="the folder that scripts/build/revision prints")
parser.add_argument("output", type=pathlib.Path, help="the release's folder in Tests/Hooks/Samples")
parser.add_argument("store", choices=["leases", "redis", "etcd"], help="leases also records the requests and the objects")
options = parser.parse_args()
if any(options.output.glob(f"*/{options.store}.json")):
    parser.error(f"{options.output} has these samples, and they are never recorded again")
sys.path += [str(options.checkout / folder) for folder in ("Tests/Support/python", "Tests/Hooks/Pods")]

import sample_files
import scenarios
from local_cluster import HOOKS, LOCK
from suite import Suite


def record(installation, base, hooks):
    """Runs the scenarios of the class `base` for each hook, and returns the installation with its samples."""
    classes = [type(hook, (base,), {"hook": hook}) for hook in hooks]
    tests = Suite(installation, map(unittest.defaultTestLoader.loadTestsFromTestCase, classes))
    if not unittest.TextTestRunner(verbosity=2).run(tests).wasSuccessful():
        sys.exit(1)
    return installation


def write(hook, name, value):
    sample_files.write(options.output / hook / f"{name}.json", value)


if options.store == "leases":
    leases = record(scenarios.OnLeases(), scenarios.LeaseScenarios, HOOKS)
    for hook in HOOKS:
        exchanges = [each for each in leases.recorder.exchanges if each.hook == hook]
        write(hook, "requests", sample_files.requests(exchanges))
        write(hook, "leases", sample_files.stored_leases(leases.recorder.leases[hook].values()))
        write(hook, "objects", dict(sorted(leases.samples[hook].items())))
else:
    # With etcd, the permits are in Redis.
    installation, hooks = (scenarios.OnRedis(), HOOKS) if options.store == "redis" else (scenarios.OnEtcd(), [LOCK])
    for hook, samples in record(installation, scenarios.StoreScenarios, hooks).samples.items():
        write(hook, options.store, samples)
