"""The volume that a supervisor reads its grant from, with the test in the role of the sidecar."""

import fcntl
import os
import pathlib
import struct
import subprocess
import tempfile
import time

from testbed import PROGRAMS, eventually

PROGRAM = PROGRAMS / "pod-supervisor"
HOUR = 3600


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class GrantVolume:
    """The directory that a sidecar shares, in memory as in a Pod."""

    def __init__(self):
        self.path = pathlib.Path(tempfile.mkdtemp(prefix="grant-", dir="/dev/shm"))
        self.path.chmod(0o755)
        self.program = self.path / "pod-supervisor"
        subprocess.run([PROGRAM, "install", self.path], check=True)

    def write(self, text):
        (self.path / "grant.new").write_text(text)
        (self.path / "grant.new").chmod(0o644)
        (self.path / "grant.new").rename(self.path / "grant")

    def grant(self, term=1, token="-", stop=HOUR, kill=HOUR):
        """Writes a grant with deadlines in seconds from now, and returns them as instants."""
        instants = [int((now() + seconds) * 1000) for seconds in (stop, kill)]
        self.write(f"v1 {term} {token} {instants[0]} {instants[1]}\n")
        return [instant / 1000 for instant in instants]

    def revoke(self):
        (self.path / "grant").unlink()

    def reports(self, state):
        """Whether any supervisor reports that it is `running`, `waiting` or `settled`."""
        length = 1 << 60
        start = ["running", "waiting", "settled"].index(state) * length
        with open(self.path / "state", "rb") as file:
            request = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, start, length, 0)
            return struct.unpack_from("h", fcntl.fcntl(file, fcntl.F_OFD_GETLK, request))[0] != fcntl.F_UNLCK

    def await_waiting(self):
        eventually(lambda: self.reports("waiting"), "the supervisor waits")

    def wrap(self, mode, command, *options, container="app"):
        return [self.program, mode, "--directory", self.path, "--container", container, *options, "--", *command]
