"""Starts the cluster's long-running programs, and lets other processes switch some of them off and on."""

import pathlib
import shutil
import subprocess

from commands import wait_until


def start(folder, program, *arguments):
    """Starts a program that logs to PROGRAM.log in `folder`."""
    with open(folder / f"{program}.log", "ab") as log:
        return subprocess.Popen([program, *map(str, arguments)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def install_disk_driver(plugins):
    """Puts the FlexVolume drivers `test/disk` and `test/ext4` into a folder of plugins."""
    for name in ("disk", "ext4"):
        folder = pathlib.Path(plugins) / f"test~{name}"
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(pathlib.Path(__file__).with_name(f"{name}.sh"), folder / name)


class Switch:
    """Two files through which a scenario controls a process in another PID namespace.

    NAME.off exists while the process should be stopped. NAME.pid exists while it runs, and is written by its parent.
    """

    def __init__(self, folder, name):
        self._off, self._pid = folder / f"{name}.off", folder / f"{name}.pid"

    def turn_off(self):
        self._off.touch()
        wait_until(f"{self._pid.stem} to stop", lambda: not self._pid.exists(), interval=0.05)

    def turn_on(self):
        self._off.unlink(missing_ok=True)
        wait_until(f"{self._pid.stem} to start", self.pid, interval=0.05)

    def is_on(self):
        return not self._off.exists()

    def pid(self):
        """Returns the process ID in its parent's namespace. Raises `FileNotFoundError` if it is stopped."""
        return self._pid.read_text()

    def report_started(self, pid):
        self._pid.write_text(str(pid))

    def report_stopped(self):
        self._pid.unlink(missing_ok=True)
