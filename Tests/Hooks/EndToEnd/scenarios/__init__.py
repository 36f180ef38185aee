"""The scenarios, one module for each group. Those that run alone do so in this order.

Scenarios observe only what a user can: heartbeats, kubectl and the processes on a node.
"""

# isort: off
from . import cut_off, lifecycle, jobs, dns, entrypoints, processes, semaphore, rollouts, operations  # noqa: F401
from . import giving_way, documents, timing, ordinary_sidecar, nodes, evictions, http_kvs, leases  # noqa: F401
from . import returns, endings, adoption, on_call, availability, off_switch  # noqa: F401
from . import releases, fallback, charts, reports, safe_defaults, unguarded_pods, disks  # noqa: F401
from . import failed_releases, moving_disks  # noqa: F401
from . import migrations, init_systems, lookups  # noqa: F401
from . import queueing, idle_keys, witness, maintenance, hostile_load, outages, slow_writes  # noqa: F401
from . import chaos, cortex_api, stores, recovery, upgrade, install  # noqa: F401
# isort: on

# A scenario for each row of the README's table of failures.
# The core, which `make e2e` runs by default, is these and the short scenarios that run side by side.
FAILURES = {
    "A node loses power": "evictions/dead-node",
    "A cloud replaces the only node": "maintenance/only-node-is-replaced",
    "A kubelet dies, and the application runs on": "idle-keys/dead-kubelet",
    "The control plane is down": "witness/api-server-down-for-ten-minutes",
    "The webhook is down": "availability/webhooks-gone",
    "A rollout": "rollouts/default-deployment",
    "A release with a wrong image": "releases/plain-pod",
    "A release that crashes": "fallback/command-exits",
}
