"""Gives a scenario disks of the stand-in drivers."""

import contextlib
import pathlib
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from case import Case
from commands import run, wait_until

from . import devices


class Storage:
    """Runs the drivers until the scenario ends. The image of the claim NAME is NAME.img in the scenario's folder."""

    def __init__(self, case: Case) -> None:
        self._case, self._cluster = case, case.cluster
        self._images: list[pathlib.Path] = []
        self._processes = case.cleanup.enter_context(contextlib.ExitStack())
        case.cleanup.callback(self._cluster.kubectl, "delete", "csidrivers", *devices.DRIVERS)
        case.apply(*({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": driver},
                      "spec": {"attachRequired": driver != devices.UNATTACHED}} for driver in devices.DRIVERS))
        self._start(self._cluster.client_command(), "attacher", self._cluster.kubeconfig)
        for node in self._cluster.nodes:
            self._start_plugin(node)
        case.cleanup.callback(self.remove_workloads)

    def disk(self, claim: str, driver: str = devices.REVOKING, mode: str = "ReadWriteOnce", size: str = "32M") -> dict[str, Any]:
        """Creates a claim with an empty file system, and returns it as a Pod's volume."""
        image = self._case.folder / f"{claim}.img"
        run("mkfs.ext4", "-q", image, size)
        self._images.append(image)
        source = {"csi": {"driver": driver, "volumeHandle": str(image)}}
        return {**self._case.create_disk(mode, claim, source), "name": claim}

    def power_off(self, node: str) -> None:
        """Kills a node. Its mounts would otherwise end cleanly with its namespaces, and write their caches."""
        for image in self._images:
            devices.revoke(image, node)
        self._cluster.kill_node(node)

    def power_on(self, node: str) -> None:
        self._cluster.start_node(node)
        self._case.wait("the node's file systems", lambda: not self._cluster.on_node(
            node, "test", "-S", "/run/containerd/containerd.sock", check=False).returncode, interval=0.5)
        self._start_plugin(node)

    @contextlib.contextmanager
    def busy(self, claim: str, node: str) -> Iterator[None]:
        """Lets a node's unmount of a disk fail."""
        mark = devices.busy_mark(self._case.folder / f"{claim}.img", node)
        mark.touch()
        try:
            yield
        finally:
            mark.unlink()

    def reused_mounts(self) -> set[str]:
        """Returns the claims whose revoked mounts a kubelet has given to a Pod."""
        return {path.stem for path in self._case.folder.glob("*.reused")}

    def remove_workloads(self) -> None:
        """Returns once all disks are unmounted and detached, which needs the drivers."""
        self._case.kubectl("delete", "deployments,statefulsets,pods", "--all", "--wait=false")
        wait_until("the detach of all disks", lambda: not (
            self._case.list("pods") or self._cluster.list("volumeattachments")), 240, interval=2)

    def _start_plugin(self, node: str) -> None:
        self._start(self._cluster.node_command(node), "node_plugin", node)

    def _start(self, enter: list[str], module: str, argument: object) -> None:
        """Leaving the `Popen` closes its standard input, and waits."""
        log = self._processes.enter_context((self._case.folder / "csi.log").open("ab"))
        self._processes.enter_context(subprocess.Popen(
            [*enter, "env", f"PYTHONPATH={pathlib.Path(__file__).parents[1]}", sys.executable, "-B", "-m",
             f"{__package__}.{module}", str(argument)], stdin=subprocess.PIPE, stdout=log, stderr=log))
