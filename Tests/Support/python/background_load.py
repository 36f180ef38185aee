"""Runs functions repeatedly in threads, while a test injects faults."""

import concurrent.futures

from testbed import eventually


class Load:
    """Calls each step in a loop until the block ends. A step returns whether it has succeeded."""

    def __init__(self, steps):
        self.steps = list(steps)
        self.successes = [0] * len(self.steps)
        self.is_running = True

    def __enter__(self):
        self.pool = concurrent.futures.ThreadPoolExecutor(len(self.steps))
        self.futures = [self.pool.submit(self._repeat, index) for index in range(len(self.steps))]
        return self

    def __exit__(self, *_):
        self.is_running = False
        self.pool.shutdown()
        for future in self.futures:
            future.result()

    def wait_for_progress(self):
        """Returns once every step has begun and succeeded again. Raises what a step has raised."""
        goals = [count + 2 for count in self.successes]
        eventually(lambda: all(count >= goal for count, goal in zip(self.successes, goals, strict=True))
                   or any(future.result() for future in self.futures if future.done()),
                   "every client succeeds again", ignoring=())

    def _repeat(self, index):
        while self.is_running:
            self.successes[index] += bool(self.steps[index]())
