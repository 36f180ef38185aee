"""A real OpenTelemetry Collector.

conda-forge has it only as otel-tui, a distribution whose exporter is a terminal. So the test reads its screen.
"""

import contextlib
import fcntl
import os
import pty
import re
import socket
import struct
import subprocess
import termios
import threading

from testbed import eventually, free_port

ESCAPE = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\(B)")


class TerminalCollector(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.port, self.written = free_port(), bytearray()
        self.url = f"http://127.0.0.1:{self.port}"
        self.keyboard, terminal = pty.openpty()
        self.callback(os.close, self.keyboard)
        # Wide enough for an attribute on one line.
        fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", 80, 2400, 0, 0))
        process = subprocess.Popen(
            ["setsid", "--ctty", "otel-tui", "--host=127.0.0.1", f"--http={self.port}", f"--grpc={free_port()}",
             "--disable-internal-metrics"],
            stdin=terminal, stdout=terminal, stderr=terminal, env={"PATH": os.environ["PATH"], "TERM": "xterm"})
        os.close(terminal)
        reader = threading.Thread(target=self.read)
        reader.start()
        self.callback(reader.join)
        self.callback(process.wait)
        self.callback(process.kill)
        try:
            eventually(lambda: socket.create_connection(("127.0.0.1", self.port)).close() or True, "the collector listens")
        except BaseException:
            self.close()
            raise

    def read(self):
        with contextlib.suppress(OSError):
            while data := os.read(self.keyboard, 1 << 16):
                self.written += data

    @property
    def text(self):
        """All that it has shown, without spaces, which a terminal need not be sent."""
        return ESCAPE.sub("", bytes(self.written).decode(errors="replace")).replace(" ", "")

    def press(self, keys, until):
        os.write(self.keyboard, keys)
        eventually(lambda: until in self.text, f"the collector shows {until}")
