"""Runs a module as the first process of new namespaces, in new cgroups beneath the caller's."""

import os
import pathlib
import subprocess
import sys

from commands import run, wait_until

CGROUPS = pathlib.Path("/sys/fs/cgroup")
NAMESPACES = ("--net", "--mount", "--uts", "--ipc", "--cgroup", "--pid")


class Sandbox:
    """A running module of this package. Its processes end with `stop`, or when the caller dies."""

    def __init__(self, name, module, arguments, log):
        self._cgroups = [CGROUPS / folder / path / name for _, folder, path in _hierarchies()]
        for cgroup in self._cgroups:
            # By default, all processes in the cgroup together would get the CPU time of one process outside it.
            _create_cgroup(cgroup, cpu_shares=4096)
        enter = "".join(f"echo 0 >'{cgroup}/cgroup.procs'; " for cgroup in self._cgroups)
        with open(log, "ab") as output:
            self._process = subprocess.Popen(
                ["sh", "-ec", enter + 'exec "$@"', "sh", "setpriv", "--pdeathsig=KILL",
                 "unshare", *NAMESPACES, "--propagation=private", "--kill-child", "--mount-proc",
                 sys.executable, "-B", "-m", f"{__package__}.{module}", *arguments],
                cwd=pathlib.Path(__file__).parents[1], stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                start_new_session=True)

    def first_pid(self):
        """Returns the ID of the module's process, in the caller's PID namespace."""
        children = pathlib.Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children")
        return int(wait_until("new namespaces", children.read_text, timeout=30, interval=0.05))

    def has_exited(self):
        return self._process.poll() is not None

    def stop(self):
        """Kills all processes in the namespaces, and removes the cgroups."""
        self._process.kill()
        self._process.wait()
        wait_until("the removal of the cgroups", lambda: all(map(_remove_cgroup, self._cgroups)), timeout=60)


def hide_machine():
    """Replaces the machine's /sys and /run, and makes its sysctls read-only. A sandboxed module calls this first."""
    if os.getpid() != 1:
        sys.exit("this module only runs inside the cluster's namespaces; use environment.py")
    run("umount", "--recursive", "--lazy", "/sys")
    run("mount", "-t", "sysfs", "sysfs", "/sys")
    run("mount", "-t", "tmpfs", "tmpfs", CGROUPS)
    run("mount", "-o", "remount,bind,ro", "/sys")
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    for controllers, folder, _ in _hierarchies():
        (CGROUPS / folder).mkdir()
        if controllers:
            options = f"none,{controllers}" if controllers.startswith("name=") else controllers
            run("mount", "-t", "cgroup", "-o", options, "cgroup", CGROUPS / folder)
        else:
            run("mount", "-t", "cgroup2", "cgroup", CGROUPS / folder)
    for group in ("vm", "kernel", "fs"):
        run("mount", "--bind", "-o", "ro", f"/proc/sys/{group}", f"/proc/sys/{group}")
    run("ip", "link", "set", "lo", "up")
    # This one belongs to the network namespace.
    pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def enter_system_slice():
    """Puts this process and its later children into one cgroup, as systemd does with a node's daemons.

    Otherwise each of their threads would have half the CPU weight of all Pods together, and busy daemons starve Pods.
    """
    for _, folder, _ in _hierarchies():
        cgroup = CGROUPS / folder / "system.slice"
        _create_cgroup(cgroup, cpu_shares=1024)
        (cgroup / "cgroup.procs").write_text("0")


def _hierarchies():
    """Yields the controllers of each hierarchy, its folder, and this process's path in it."""
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        yield controllers, controllers.removeprefix("name=") or "unified", path.lstrip("/")


def _create_cgroup(cgroup, cpu_shares):
    cgroup.mkdir()
    # A new cpuset is empty, and no process can enter it.
    for name in ("cpuset.cpus", "cpuset.mems"):
        if (cgroup / name).exists():
            (cgroup / name).write_text((cgroup.parent / name).read_text())
    if (cgroup / "cpu.shares").exists():
        (cgroup / "cpu.shares").write_text(str(cpu_shares))


def _remove_cgroup(cgroup):
    # A frozen process does not die, and runc freezes containers for a moment to update them.
    for state in cgroup.rglob("freezer.state"):
        state.write_text("THAWED")
    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)
    return True
