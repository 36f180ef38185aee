"""Fills the cluster's registry: the project's images with `scripts/release/images`, and small ones for applications."""

import contextlib
import functools
import io
import os
import pathlib
import re
import shutil
import tarfile
import tempfile

import registry
from commands import ROOT, run

#: Busybox in /bin, and /beat. It runs `sh` as root.
BUSYBOX = "images.test/busybox:1"
#: Only /beat, as the entrypoint of user 65532.
BEAT = "images.test/beat:1"
PAUSE = "images.test/pause:1"
#: Redis of the version that the manifests pin, with a shell.
REDIS = "images.test/redis:1"
ETCD = "images.test/etcd:1"
#: `BUSYBOX` and /bin/sqlite3.
SQLITE = "images.test/sqlite:1"

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


class Images:
    """The images in a folder. Nodes find an image by its path and tag, whatever its registry."""

    def __init__(self, folder):
        self.folder = folder
        self._address = folder / "address"

    @property
    def address(self) -> str:
        """The host:port at which this machine can push."""
        return self._address.read_text()

    @contextlib.contextmanager
    def accepting_pushes(self):
        """Runs a registry on the loopback address, because the one that nodes use may be unreachable from here."""
        with registry.serving(self.folder, "127.0.0.1") as address:
            self._address.write_text(address)
            yield

    def build(self, programs, *names):
        """Builds and pushes the project's images, which nodes can then pull as localhost/hippocampus/NAME:dev.

        `programs` is a folder of built programs. Returns a map from each name to its reference with a digest.
        """
        address = self._address.read_text()
        done = run("env", f"REGISTRY={address}/hippocampus", "TAG=dev", "PUSH=1", f"PROGRAMS={programs}",
                   ROOT / "scripts/release/images", *names, timeout=900)
        return dict(line.replace(address, "localhost").split() for line in done.stdout.splitlines())

    def publish(self, name, entrypoint=None, cmd=None, stop_signal=None, files=None, tag="1"):
        """Publishes an image with the files of `BUSYBOX`, and returns its reference.

        `files` maps more paths to the bytes of executables. Nodes cache images, so use a new name for other content.
        """
        layers = [*_busybox_layers(), *([_layer(files)] if files else [])]
        return self._push(name, layers, tag, Entrypoint=entrypoint, Cmd=cmd, StopSignal=stop_signal)

    def publish_programs(self, name, *programs):
        """Publishes `BUSYBOX` with programs of this machine in /bin, and returns its reference."""
        return self.publish(name, files={path: content for each in programs for path, content in _installed(each).items()})

    def publish_basics(self):
        """Publishes `BUSYBOX`, `BEAT`, `PAUSE`, `REDIS`, `ETCD`, `SQLITE` and a substitute for the examples' image."""
        self.publish("busybox", cmd=["sh"])
        self.publish("sqlite", files=_installed("sqlite3"))
        self._push("library/busybox", _busybox_layers()[:1], tag="1.37", Cmd=["sh"])
        self._push("beat", _busybox_layers()[1:], Entrypoint=["/beat"], User="65532:65532")
        self._push("pause", [_layer({"/pause": _compiled("pause.c")})], Entrypoint=["/pause"], User="65535")
        redis = _layer(_installed("redis-8-server") | _installed("redis-cli"),
                       dict.fromkeys(["/bin/redis-server", "/bin/redis-sentinel"], "redis-8-server"))
        self._push("redis", [_busybox_layers()[0], redis])
        self._push("etcd", [_layer(_installed("etcd-3.5") | _installed("etcdctl"))])

    def _push(self, name, layers, tag="1", **settings):
        settings = {key: value for key, value in settings.items() if value is not None}
        registry.push(self._address.read_text(), name, tag, {
            "os": "linux", "architecture": ARCHITECTURES[os.uname().machine],
            "config": {"Env": ["PATH=/usr/bin:/bin"], **settings}}, layers)
        return f"images.test/{name}:{tag}"


@functools.cache
def _busybox_layers():
    applets = {f"/bin/{name}": "busybox" for name in run("busybox", "--list").stdout.split() if name != "busybox"}
    return [_layer(_installed("busybox"), applets, ["/tmp"]), _layer({"/beat": _compiled("beat.c")})]


def _layer(files, links=None, writable_folders=()):
    """Returns a tar archive. It has no timestamps, so the same content has the same digest."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for path, content in files.items():
            tar.addfile(_entry(path, mode=0o755, size=len(content)), io.BytesIO(content))
        for path, target in (links or {}).items():
            tar.addfile(_entry(path, type=tarfile.SYMTYPE, linkname=target))
        for path in writable_folders:
            tar.addfile(_entry(path, type=tarfile.DIRTYPE, mode=0o1777))
    return archive.getvalue()


def _entry(path, **attributes):
    entry = tarfile.TarInfo(path.lstrip("/"))
    for name, value in attributes.items():
        setattr(entry, name, value)
    return entry


def _installed(name):
    """Returns the files of a program on this machine, including its libraries."""
    program = pathlib.Path(shutil.which(name))
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", program, check=False).stdout)
    return {path: pathlib.Path(path).read_bytes() for path in libraries} | {f"/bin/{name}": program.read_bytes()}


def copies(*patterns: str) -> dict[str, bytes]:
    """Returns the files of this machine that match, with the libraries that they load, for `Images.publish`."""
    paths = [path for pattern in patterns for path in pathlib.Path("/").glob(pattern.lstrip("/")) if path.is_file()]
    files = {str(path): path.read_bytes() for path in paths}
    programs = [path for path, content in files.items() if content.startswith(b"\x7fELF")]
    libraries = re.findall(r"(/\S+) \(0x", run("ldd", *programs, check=False).stdout)
    return files | {path: pathlib.Path(path).read_bytes() for path in set(libraries)}


def python(*packages: str) -> dict[str, bytes]:
    """Returns the files of Debian's /usr/bin/python3, and of some of its packages."""
    return copies("/usr/bin/python3", "/usr/lib/python3.*/**/*.py", "/usr/lib/python3.*/**/*.pyc",
                  "/usr/lib/python3.*/lib-dynload/*", *(f"/usr/lib/python3/dist-packages/{name}" for name in packages))


def _compiled(source):
    with tempfile.TemporaryDirectory() as folder:
        output = pathlib.Path(folder) / "output"
        run("gcc", "-O", "-static", "-pthread", pathlib.Path(__file__).with_name(source), "-o", output)
        return output.read_bytes()
