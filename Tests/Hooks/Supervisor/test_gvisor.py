"""The real sidecar and the supervisor, as two containers of one gVisor sandbox."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from testbed import PROGRAMS, TIMEOUT, eventually

# Where both containers mount the volume. Their root is this machine's, and read-only.
VOLUME = "/mnt"
HIDDEN = 44


class Sandbox(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.volume = self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm"))
        self.runsc = [*([] if os.geteuid() == 0 else ["sudo"]), shutil.which("runsc"), f"--root={self.folder}/state",
                      "--network=none", "--ignore-cgroups", "--overlay2=none"]

    def start(self, name, script, mount_type, annotations):
        """Starts a container, and returns the file with its output."""
        bundle = self.folder / name
        bundle.mkdir()
        (bundle / "config.json").write_text(json.dumps({
            "ociVersion": "1.0.0", "root": {"path": "/", "readonly": True}, "annotations": annotations,
            "process": {"args": ["sh", "-ec", script], "cwd": "/", "user": {"uid": 0, "gid": 0},
                        "env": [f"PATH={PROGRAMS.resolve()}:/usr/bin:/bin", "POD_NAME=pod", "POD_UID=uid", "NODE_NAME=node"]},
            "mounts": [{"destination": VOLUME, "type": mount_type, "source": self.volume, "options": ["rw"]}]}))
        with open(bundle / "output", "w") as output:
            self.addCleanup(subprocess.run, [*self.runsc, "delete", "--force", name], timeout=TIMEOUT)
            done = subprocess.run([*self.runsc, "run", "--detach", f"--bundle={bundle}", name], stdin=subprocess.DEVNULL,
                                  stdout=output, stderr=output, timeout=TIMEOUT)
        self.assertEqual(done.returncode, 0, (bundle / "output").read_text())
        return bundle / "output"

    def run_pod(self, mount_type, mount_annotations):
        """Returns the exit code and the output of a guarded container whose sidecar has the lock."""
        script = f"""pod-supervisor install {VOLUME}
            exec exactly-one-pod-hook sidecar ns/key token --lock-mode memory --shared-directory {VOLUME}"""
        sidecar = self.start("sidecar", script, mount_type, {"io.kubernetes.cri.container-type": "sandbox", **mount_annotations})
        eventually(lambda: "gate opened" in sidecar.read_text(), "the sidecar has the lock")
        script = f"exec {VOLUME}/pod-supervisor run --directory {VOLUME} --container app -- echo started"
        output = self.start("app", script, mount_type,
                            {"io.kubernetes.cri.container-type": "container", "io.kubernetes.cri.sandbox-id": "sidecar"})
        done = subprocess.run([*self.runsc, "wait", "app"], capture_output=True, check=True, timeout=TIMEOUT)
        return json.loads(done.stdout)["exitStatus"], output.read_text()

    def test_the_application_does_not_start_if_each_container_has_its_own_locks(self):
        code, output = self.run_pod("bind", {})
        self.assertEqual(code, HIDDEN, output)
        self.assertIn("does not share this volume's file locks", output)
        self.assertNotIn("started\n", output)

    def test_it_starts_if_the_pod_shares_the_volume(self):
        # gVisor's shim for containerd adds the source, and changes the type of the mounts.
        settings = {"source": self.volume, "share": "pod", "type": "tmpfs", "options": "rw,rprivate"}
        annotations = {f"dev.gvisor.spec.mount.grant.{name}": value for name, value in settings.items()}
        self.assertEqual(self.run_pod("tmpfs", annotations), (0, "started\n"))
