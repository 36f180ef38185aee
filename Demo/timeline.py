"""Records when each guarded application runs, by looking at the processes, and draws that as text."""

import dataclasses
import threading
import time

from local_cluster import HOOKS

WIDTH = 44
FENCED = 42


@dataclasses.dataclass
class Run:
    """An application was seen running at both of these times, in seconds from the start."""

    key: str
    pod: object
    first: float
    last: float
    end: str = "still running"


class Timeline:
    def __init__(self, kubelet):
        self.runs, self._kubelet, self._start = [], kubelet, time.monotonic()
        threading.Thread(target=self._record, daemon=True).start()

    @property
    def now(self):
        return time.monotonic() - self._start

    def overlaps(self, key):
        """Returns whether two applications of a key ran at the same time."""
        runs = [run for run in self.runs if run.key == key]
        return any(later.first < run.last for index, run in enumerate(runs) for later in runs[index + 1:])

    def lines(self):
        """Yields the axis and one bar for each run. A key is named only in its first row."""
        total, axis, previous = self.now, "", None
        for second in range(0, int(total) - 3, 10 * (int(total) // 50 + 1)):
            axis = axis.ljust(int(second / total * WIDTH)) + f"{second} s"
        yield f"{'KEY':9}{'POD':27}{axis}"
        for run in self.runs:
            first, last = (int(moment / total * WIDTH) for moment in (run.first, run.last))
            bar = "".join("█" if first <= column < max(last, first + 1) else "·" for column in range(WIDTH))
            yield f"{'' if run.key == previous else run.key:9}{run.pod.name:27}{bar}  {run.end}"
            previous = run.key

    def _record(self):
        current = {}
        while True:
            for pod in self._kubelet.pods:
                if pod.namespace in HOOKS:
                    continue
                app, before = pod.containers[-1], self.now
                if app.runs_application:
                    if (pod, app.starts) not in current:
                        key = next(value for name, value in pod.object["metadata"]["annotations"].items()
                                   if name.endswith("/key"))
                        current[pod, app.starts] = run = Run(key, pod, self.now, before)
                        self.runs.append(run)
                    current[pod, app.starts].last = before
                if (run := current.pop((pod, len(app.exits)), None)) is not None:
                    run.end = "node failed" if pod.is_dead.is_set() else "fenced" if app.exits[-1].code == FENCED \
                        else "scaled down" if "deletionTimestamp" in pod.object["metadata"] else "completed"
            time.sleep(0.03)
