"""Runs a command on a read-only view of this machine's files: read_only_root.py MOUNTS COMMAND...

MOUNTS is a JSON list of [source, path, writable]; a source is a directory or a file. The command
runs as the unprivileged user 65532, which maps to the caller. The caller need not be root.
"""

import ctypes
import json
import os
import pathlib
import signal
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "ChromiumServer/Clients"))
from namespaces import NEWNS, NEWUSER, call

USER = 65532
BIND, RECURSIVE, PRIVATE = 0x1000, 0x4000, 0x40000
PARENT_DEATH_SIGNAL, NO_NEW_PRIVILEGES = 1, 38
# mount_setattr has no function in older C libraries.
MOUNT_SETATTR, THIS_FOLDER, AT_RECURSIVE, READ_ONLY = 442, -100, 0x8000, 1
MACHINE = pathlib.Path(".machine")
# Images contain these directories, which are not writable on a read-only root.
EMPTY = [pathlib.Path("tmp"), pathlib.Path("var/tmp")]


def mount(source, target, flags=0, kind=None):
    call("mount", os.fsencode(source), os.fsencode(target), kind, ctypes.c_ulong(flags), None)


def lay_out(root, folder, places):
    """Creates the directories in `places`, and symlinks every other entry of their parents to the host."""
    (root / folder).mkdir()
    if folder in places:
        return
    own = {place.relative_to(folder).parts[0] for place in places if folder in place.parents}
    machine = pathlib.Path("/") / folder
    for name in os.listdir(machine) if machine.is_dir() else []:
        if name not in own:
            (root / folder / name).symlink_to("/" / MACHINE / folder / name)
    for name in own:
        lay_out(root, folder / name, places)


def enter(mounts):
    user, group = os.geteuid(), os.getegid()
    call("unshare", NEWNS | NEWUSER)
    for name, text in (("setgroups", "deny"), ("uid_map", f"{USER} {user} 1"), ("gid_map", f"{USER} {group} 1")):
        pathlib.Path("/proc/self", name).write_text(text)
    mount("none", "/", RECURSIVE | PRIVATE)
    # The mount below hides the temporary directory, so open the sources first.
    mounts = [(f"/proc/self/fd/{os.open(source, os.O_PATH)}", pathlib.Path(path.lstrip("/")), writable)
               for source, path, writable in mounts]
    base = pathlib.Path(tempfile.gettempdir())
    mount("none", base, kind=b"tmpfs")
    root = base / "root"
    lay_out(root, pathlib.Path(), [MACHINE, pathlib.Path("proc"), *EMPTY, *(path for _, path, _ in mounts)])
    mount("/", root / MACHINE, BIND | RECURSIVE)
    for source, path, writable in mounts:
        if os.path.isfile(source):
            (root / path).rmdir()
            (root / path).touch()
        if not writable:
            mount(source, root / path, BIND)
    attributes = (ctypes.c_uint64 * 4)(READ_ONLY, 0, 0, 0)
    call("syscall", MOUNT_SETATTR, THIS_FOLDER, os.fsencode(base), AT_RECURSIVE, attributes,
         ctypes.sizeof(attributes))
    mount("/proc", root / "proc", BIND | RECURSIVE)
    for source, path, writable in mounts:
        if writable:
            mount(source, root / path, BIND)
    os.chroot(root)
    os.chdir("/")


if __name__ == "__main__":
    enter(json.loads(sys.argv[1]))
    # Changing credentials cleared this setting. It stops the program if the test is killed.
    call("prctl", PARENT_DEATH_SIGNAL, signal.SIGKILL, 0, 0, 0)
    call("prctl", NO_NEW_PRIVILEGES, 1, 0, 0, 0)
    # exec drops the namespace's capabilities, because the user is not root there.
    os.execvp(sys.argv[2], sys.argv[2:])
