"""Computes overlap, gaps and restarts from the heartbeats that applications write, and from nothing else.

A heartbeat is a line `POD/SOURCE START NOW TOKEN`. SOURCE names a container, probe or hook; START identifies the
process. Applications write one every 50 ms, which is the resolution of all results.
"""

import dataclasses
import itertools
import pathlib
import threading


class Failure(Exception):
    """Something that must hold does not."""


@dataclasses.dataclass(frozen=True)
class Run:
    """One process, from its start to its latest heartbeat. It counts as running during any silence in between."""

    pod: str
    source: str
    start: float
    end: float
    fencing_token: int | None = None

    @property
    def seconds(self):
        return self.end - self.start


@dataclasses.dataclass(frozen=True)
class Overlap:
    """A period in which too many Pods ran."""

    pods: tuple[str, ...]
    start: float
    end: float


class History:
    """All runs of the Pods that share a key, ordered by their start."""

    def __init__(self, runs):
        self.runs = sorted(runs, key=lambda run: run.start)

    @property
    def pods(self):
        """The Pods that ran, in the order of their first start."""
        return list(dict.fromkeys(run.pod for run in self.runs))

    def of(self, pod, source=None):
        """Returns the runs of a Pod. More than one run of a source means that it was restarted."""
        return [run for run in self.runs if run.pod == pod and source in (None, run.source)]

    def since(self, instant, source=None):
        """Returns the runs that have a heartbeat after an instant."""
        return [run for run in self.runs if run.end > instant and source in (None, run.source)]

    def overlaps(self, limit=1):
        """Returns the periods in which more than `limit` Pods ran. A single heartbeat is enough to cause one."""
        # At equal times starts come first, so that a run of one heartbeat starts before it ends.
        changes = sorted([(run.start, False, index) for index, run in enumerate(self.runs)]
                         + [(run.end, True, index) for index, run in enumerate(self.runs)])
        active, found = set(), []
        for (instant, is_end, index), (following, _, _) in itertools.pairwise(changes):
            (active.remove if is_end else active.add)(index)
            pods = tuple(sorted({self.runs[index].pod for index in active}))
            if len(pods) > limit:
                found.append(Overlap(pods, instant, following))
        return found

    def require_no_overlap(self, *, pods, limit=1):
        """Fails if more than `limit` Pods ran at once, or if fewer than `pods` Pods ran at all."""
        if overlaps := self.overlaps(limit):
            names = sorted({pod for overlap in overlaps for pod in overlap.pods})
            seconds = sum(overlap.end - overlap.start for overlap in overlaps)
            raise Failure(f"overlap {seconds:.2f} s between {', '.join(names)}")
        if len(self.pods) < max(pods, 1):
            raise Failure(f"expected heartbeats of {pods} Pods, found those of {self.pods}")

    def gaps(self):
        """Returns the lengths of the periods between the first and the last heartbeat in which nothing ran."""
        ends = itertools.accumulate((run.end for run in self.runs), max)
        return [run.start - end for end, run in zip(ends, self.runs[1:], strict=False) if run.start > end]

    def handover(self, old, new):
        """Returns the time from the last heartbeat of one Pod to the start of another. Negative if they overlap."""
        for pod in (old, new):
            if not self.of(pod):
                raise Failure(f"{pod} wrote no heartbeat")
        return self.of(new)[0].start - max(run.end for run in self.of(old))

    def timeline(self, origin):
        """Returns (instant, description) for each run, with the times in the description relative to `origin`."""
        return [(run.start, f"{run.pod}/{run.source} runs until {run.end - origin:.2f}, token {run.fencing_token}")
                for run in self.runs]


class Recording:
    """Collects heartbeats into runs."""

    def __init__(self):
        self._runs = {}

    def add(self, text):
        """Adds complete lines. A malformed line fails, because it could hide an overlap."""
        for line in text.splitlines():
            try:
                name, start, now, token = line.split(" ")
                pod, _, source = name.partition("/")
                run = Run(pod, source, float(start), float(now), None if token == "-" else int(token))
            except ValueError:
                raise Failure(f"malformed heartbeat: {line!r}") from None
            known = self._runs.get((name, start), run)
            self._runs[name, start] = run if run.end >= known.end else known

    def history(self):
        return History(self._runs.values())


class HeartbeatFile:
    """A file to which applications append heartbeats. Each read continues where the previous one ended."""

    def __init__(self, path):
        self.path = pathlib.Path(path)
        self._recording = Recording()
        self._offset = 0
        self._lock = threading.Lock()

    def history(self):
        with self._lock:
            if self.path.exists():
                with self.path.open("rb") as file:
                    file.seek(self._offset)
                    content = file.read()
                complete_lines = content[:content.rfind(b"\n") + 1]
                self._recording.add(complete_lines.decode(errors="replace"))
                self._offset += len(complete_lines)
            return self._recording.history()
