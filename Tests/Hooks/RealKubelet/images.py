"""Assembles OCI images from programs on this machine, in the folder that `registry` serves."""

import hashlib
import io
import json
import os
import pathlib
import re
import shutil
import tarfile
import tempfile

from commands import run

#: Busybox in /bin, and /beat. It runs `sh` as root.
BUSYBOX = "images.test/busybox:1"
#: Only /beat, as the entrypoint of user 65532.
BEAT = "images.test/beat:1"
PAUSE = "images.test/pause:1"

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
NONROOT = "65532:65532"


class Images:
    """A folder of images. An image is found by the last part of its name, whatever its registry and tag."""

    def __init__(self, folder):
        self.folder = folder

    def publish(self, name, base=BUSYBOX, entrypoint=None, cmd=None, stop_signal=None, user=None, files=None):
        """Publishes an image and returns its reference.

        It has the files of `base`, but not its configuration. `files` maps more paths to the bytes of executables.
        Nodes cache images, so use a new name for different content.
        """
        layers = json.loads(self.blob(self.digest(base)).read_bytes())["layers"]
        if files:
            layers.append(self._layer(files))
        self._image(name, layers, Entrypoint=entrypoint, Cmd=cmd, StopSignal=stop_signal, User=user)
        return f"images.test/{name}:1"

    def publish_basics(self):
        """Publishes `BUSYBOX`, `BEAT`, `PAUSE` and Redis."""
        beat = self._layer({"/beat": _compiled("beat.c")})
        self._image("beat", [beat], Entrypoint=["/beat"], User=NONROOT)
        self._image("pause", [self._layer({"/pause": _compiled("pause.c")})], Entrypoint=["/pause"], User="65535")
        applets = {f"/bin/{name}": "busybox" for name in run("busybox", "--list").stdout.split() if name != "busybox"}
        self._image("busybox", [self._layer(_installed("busybox"), applets, ["/tmp"]), beat], Cmd=["sh"])
        self._image("redis", [self._layer(_installed("redis-server") | _installed("redis-cli"))])

    def publish_hook(self, hook, programs):
        """Publishes a hook from a folder of built programs, with the layout that the Dockerfile gives it."""
        files = _libraries(programs / hook) | {f"/{hook}": _stripped(programs / hook)}
        # Older revisions have no supervisor. Its libraries are left out, because it has to be static.
        if (programs / "pod-supervisor").exists():
            files["/pod-supervisor"] = _stripped(programs / "pod-supervisor")
        self._image(hook, [self._layer(files, {"/entrypoint": hook})], Entrypoint=["/entrypoint"], User=NONROOT)

    def digest(self, reference):
        """Returns the digest of an image's manifest. Raises `FileNotFoundError` if there is no such image."""
        name = reference.rpartition("/")[2].partition(":")[0]
        return (self.folder / "names" / name).read_text()

    def blob(self, digest):
        """Returns the path of a manifest, configuration or layer."""
        return self.folder / "blobs" / digest

    def _image(self, name, layers, **settings):
        settings = {key: value for key, value in settings.items() if value is not None}
        configuration = self._store("application/vnd.oci.image.config.v1+json", json.dumps({
            "os": "linux", "architecture": ARCHITECTURES[os.uname().machine],
            "config": {"Env": ["PATH=/usr/bin:/bin"], **settings},
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}}).encode())
        manifest = self._store(MANIFEST_TYPE, json.dumps({
            "schemaVersion": 2, "mediaType": MANIFEST_TYPE, "config": configuration, "layers": layers}).encode())
        _write_atomically(self.folder / "names" / name, manifest["digest"].encode())

    def _layer(self, files, links=None, writable_folders=()):
        """Stores an uncompressed layer. It has no timestamps, so the same content has the same digest."""
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            for path, content in files.items():
                tar.addfile(_entry(path, mode=0o755, size=len(content)), io.BytesIO(content))
            for path, target in (links or {}).items():
                tar.addfile(_entry(path, type=tarfile.SYMTYPE, linkname=target))
            for path in writable_folders:
                tar.addfile(_entry(path, type=tarfile.DIRTYPE, mode=0o1777))
        return self._store("application/vnd.oci.image.layer.v1.tar", archive.getvalue())

    def _store(self, media_type, content):
        digest = f"sha256:{hashlib.sha256(content).hexdigest()}"
        if not self.blob(digest).exists():
            _write_atomically(self.blob(digest), content)
        return {"mediaType": media_type, "digest": digest, "size": len(content)}


def _entry(path, **attributes):
    entry = tarfile.TarInfo(path.lstrip("/"))
    for name, value in attributes.items():
        setattr(entry, name, value)
    return entry


def _write_atomically(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile(dir=path.parent, delete=False) as file:
        file.write(content)
    os.replace(file.name, path)


def _libraries(program):
    paths = re.findall(r"(/\S+) \(0x", run("ldd", program, check=False).stdout)
    return {path: pathlib.Path(path).read_bytes() for path in paths}


def _installed(name):
    program = pathlib.Path(shutil.which(name))
    return _libraries(program) | {f"/bin/{name}": program.read_bytes()}


def _compiled(source):
    return _output_of("gcc", "-O", "-static", "-pthread", pathlib.Path(__file__).with_name(source))


def _stripped(program):
    return _output_of("strip", "--strip-all", program)


def _output_of(*command):
    with tempfile.TemporaryDirectory() as folder:
        output = pathlib.Path(folder) / "output"
        run(*command, "-o", output)
        return output.read_bytes()
