"""The drivers, and the loop devices through which nodes reach their disks."""

import contextlib
import fcntl
import os
import pathlib
import struct

#: Borrows a name from the chart's default list. Its detach revokes.
REVOKING = "ebs.csi.aws.com"
#: Needs an attachment, but its detach does nothing.
UNLISTED = "unlisted.csi.test"
#: Is in the chart's list, but its CSIDriver has `attachRequired: false`.
UNATTACHED = "pd.csi.storage.gke.io"
DRIVERS = (REVOKING, UNLISTED, UNATTACHED)

# From linux/loop.h.
LOOP_SET_STATUS64, LOOP_GET_STATUS64, LOOP_INFO_BYTES, SIZE_LIMIT_OFFSET = 0x4C04, 0x4C05, 232, 32
SECTOR_BYTES = 512


def link_of(image: pathlib.Path, node: str) -> pathlib.Path:
    """Returns the hard link through which a node opens an image. Its name tells that node's loop device from others."""
    return image.with_name(f"{image.name}@{node}")


def busy_mark(image: pathlib.Path, node: str) -> pathlib.Path:
    """Returns the file that keeps a node from unmounting an image."""
    return image.with_name(f"{image.stem}@{node}.busy")


def revoke(image: pathlib.Path, node: str) -> None:
    """Shrinks a node's devices of an image to one sector, which ext4 does not use. Their caches are never written."""
    link = link_of(image, node)
    for backing in pathlib.Path("/sys/block").glob("loop*/loop/backing_file"):
        # Any device can go away meanwhile.
        with contextlib.suppress(FileNotFoundError):
            if backing.read_text().strip().endswith(f"/{link.parent.name}/{link.name}"):
                with open(f"/dev/{backing.parts[3]}", "rb") as device:
                    info = bytearray(LOOP_INFO_BYTES)
                    fcntl.ioctl(device, LOOP_GET_STATUS64, info)
                    struct.pack_into("Q", info, SIZE_LIMIT_OFFSET, SECTOR_BYTES)
                    fcntl.ioctl(device, LOOP_SET_STATUS64, info)
    link.unlink(missing_ok=True)


def is_revoked(mount: str) -> bool:
    device = os.stat(mount).st_dev
    return int(pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/size").read_text()) == 1
