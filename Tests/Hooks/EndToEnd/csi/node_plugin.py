"""Serves all drivers to one kubelet until its standard input ends. The handle of a volume is the path of its image.

The messages are those of https://github.com/container-storage-interface/spec/blob/master/csi.proto, and of the kubelet's
pluginregistration/v1/api.proto.
"""

import contextlib
import os
import pathlib
import socket
import sys
import threading

from commands import run

from . import devices, wire
from .wire import field

REGISTRY = pathlib.Path("/var/lib/kubelet/plugins_registry")
STAGE_UNSTAGE_VOLUME, SINGLE_NODE_MULTI_WRITER = 1, 5


class Plugin:
    """One driver on one node. Like a real one, it takes a staging path that is mounted for a healthy one."""

    def __init__(self, driver: str, node: str) -> None:
        self._driver, self._node, self.path = driver, node, REGISTRY / f"{driver}.sock"

    def listen(self) -> None:
        REGISTRY.mkdir(parents=True, exist_ok=True)
        self.path.unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX) as server:
            server.bind(str(self.path))
            server.listen()
            while True:
                threading.Thread(target=self._serve, args=[server.accept()[0]], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(ConnectionError):
            wire.serve(client, self._handle)

    def _handle(self, method: str, request: dict[int, str]) -> bytes:
        match method:
            case "GetInfo":
                return field(1, "CSIPlugin") + field(2, self._driver) + field(3, str(self.path)) + field(4, "1.0.0")
            case "NodeGetInfo":
                return field(1, self._node)
            case "NodeGetCapabilities":
                return b"".join(field(1, field(1, field(1, kind))) for kind in (STAGE_UNSTAGE_VOLUME, SINGLE_NODE_MULTI_WRITER))
            case "NodeStageVolume":
                self._stage(pathlib.Path(request[1]), request[3])
            case "NodePublishVolume":
                self._publish(pathlib.Path(request[1]), request[3], request[4])
            case "NodeUnstageVolume" | "NodeUnpublishVolume":
                if method == "NodeUnstageVolume" and devices.busy_mark(pathlib.Path(request[1]), self._node).exists():
                    raise OSError("umount: target is busy")
                if _is_mounted(request[2]):
                    run("umount", request[2])
            case "NotifyRegistrationStatus":
                pass
            case _:
                raise NotImplementedError(method)
        return b""

    def _stage(self, image: pathlib.Path, staging: str) -> None:
        if _is_mounted(staging):
            return
        link = devices.link_of(image, self._node)
        if not link.exists():
            link.hardlink_to(image)
        device = run("losetup", "--find", "--show", link).stdout.strip()
        try:
            run("mount", "-t", "ext4", device, staging)
        finally:
            # The device goes away with its mount.
            run("losetup", "--detach", device)

    def _publish(self, image: pathlib.Path, staging: str, target: str) -> None:
        if _is_mounted(target):
            return
        if devices.is_revoked(staging):
            image.with_suffix(".reused").touch()
        os.makedirs(target, exist_ok=True)
        run("mount", "--bind", staging, target)


def _is_mounted(path: str) -> bool:
    return f" {path} " in pathlib.Path("/proc/self/mountinfo").read_text()


def main(node: str) -> None:
    plugins = [Plugin(driver, node) for driver in devices.DRIVERS]
    for plugin in plugins:
        threading.Thread(target=plugin.listen, daemon=True).start()
    sys.stdin.read()
    for plugin in plugins:
        plugin.path.unlink(missing_ok=True)


if __name__ == "__main__":
    main(sys.argv[1])
