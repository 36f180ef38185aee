"""Decides whether the end of an application run was caused by a fault that may stop it.

A holder is healthy, and must not be stopped, unless one of these happened to its own Pod:

- The Pod was deleted.
- The application was killed.
- The Pod could not renew its lock for long enough to reach the deadline: it was cut off, its sidecar was down, or
  the API server was down while it was the store.

A shorter outage, a stopped kubelet, a killed webhook and the loss of one Redis or etcd server excuse nothing.
"""

import collections
import dataclasses
import math

from workloads import EXPIRATION

# A renewal is due after a third of the expiration, and the stop signal comes 3 s before the lock expires.
# One more second allows for a renewal that is late.
SHORTEST_FATAL_OUTAGE = EXPIRATION - EXPIRATION / 3 - 3 - 1
# The time that a sidecar may take to renew the lock after an outage.
RECOVERY_SECONDS = 2
# The time from the stop signal to the kill.
STOP_SECONDS = 2
# The time by which the last heartbeat may precede the end of a process.
HEARTBEAT_SLACK = 0.5


@dataclasses.dataclass
class Period:
    start: float
    end: float = math.inf


class FaultLog:
    """The faults that were aimed at each Pod."""

    def __init__(self):
        self._stops = collections.defaultdict(list)
        self._outages = collections.defaultdict(list)
        self._store_outages = []

    def deleted(self, pod, instant):
        self._stops[pod].append(Period(instant))

    def killed(self, pod, start, end):
        """Records that the application was killed at some time between two instants."""
        self._stops[pod].append(Period(start, end))

    def outage(self, pod, start):
        """Records that a Pod cannot renew its lock. The caller sets the `end` of the returned period."""
        period = Period(start)
        self._outages[pod].append(period)
        return period

    def store_outage(self, start, end):
        """Records that no Pod could renew its lock between two instants."""
        self._store_outages.append(Period(start, end))

    def explains(self, run):
        """Returns whether a fault may have ended the run."""
        if any(stop.start - HEARTBEAT_SLACK <= run.end <= stop.end for stop in self._stops[run.pod]):
            return True
        return any(outage.start + SHORTEST_FATAL_OUTAGE <= min(run.end, outage.end)
                   and run.end <= outage.end + STOP_SECONDS for outage in self._merged_outages(run.pod))

    def _merged_outages(self, pod):
        """Returns the Pod's outages including their recovery, with those that overlap joined."""
        merged = []
        outages = self._outages[pod] + self._store_outages
        for outage in sorted(outages, key=lambda period: period.start):
            if outage in self._store_outages and _is_tolerated(outage, outages):
                continue
            end = outage.end + RECOVERY_SECONDS
            if merged and outage.start <= merged[-1].end:
                merged[-1].end = max(merged[-1].end, end)
            else:
                merged.append(Period(outage.start, end))
        return merged


def _is_tolerated(outage, outages):
    """Returns whether an outage is shorter than the documented pause, and no other adjoins it."""
    return outage.end - outage.start < SHORTEST_FATAL_OUTAGE and not any(
        other is not outage and other.start <= outage.end + RECOVERY_SECONDS
        and outage.start <= other.end + RECOVERY_SECONDS for other in outages)
