"""The steps of a provider script, other than raw bytes."""

import concurrent.futures
import threading
import time

from testbed import TIMEOUT, eventually


class Gate:
    """A step that waits until the test opens it or the peer disconnects."""

    def __init__(self):
        self.reached = threading.Event()
        self.future = concurrent.futures.Future()

    def open(self):
        if not self.future.done():
            self.future.set_result(None)

    def wait(self, timeout=TIMEOUT):
        """Waits until the provider has sent everything before the gate."""
        if not self.reached.wait(timeout):
            raise AssertionError("the provider did not reach the gate")


class Slowly:
    """A step that sends data in separate packets of `size` bytes."""

    def __init__(self, data, size=1, pause=0):
        self.pieces = [data[at:at + size] for at in range(0, len(data), size)]
        self.pause = pause


class Endless:
    """A step that repeats its data as fast as the peer reads, until the peer disconnects."""

    def __init__(self, data):
        self.data = data
        self.repeats = 0

    def wait_for_backpressure(self, check):
        """Waits until the peer has stopped reading, and calls `check` meanwhile."""
        def is_stalled():
            before = self.repeats
            time.sleep(0.5)
            check()
            return 0 < before == self.repeats

        eventually(is_stalled, "the peer stops reading", ignoring=())


# Steps that end the connection: with a FIN after all that was sent, or with an RST.
CLOSE, RESET = "close", "reset"


class PeerClosed(Exception):
    """The peer has closed the connection."""
