"""The container runtime: a container is a process of this machine that sees its volumes and its Pod's address."""

import os
import pathlib
import re
import subprocess

from local_process import Process
from testbed import PROGRAMS


class Runtime:
    """Starts the commands of containers.

    An image that is named like a built program contains that program and the supervisor. Any other
    image stands for this machine, with `/app` as a program that waits for SIGTERM.
    """

    def __init__(self, folder):
        self._library, self._app = folder / "container.so", folder / "app"
        # Swift comes with Clang.
        subprocess.run(["clang", "-shared", "-fPIC", "-Wall", "-Werror", "-o", self._library,
                        pathlib.Path(__file__).with_name("container.c")], check=True)
        self._app.write_text("#!/bin/sh\ntrap 'exit 0' TERM; sleep infinity & wait\n")
        self._app.chmod(0o755)
        # The digests of the images whose tags a test moves.
        self.tags = {}

    def digest(self, image):
        """Returns the digest that a pull gets now, or "" if no test has given the image one."""
        return image.partition("@")[2] or self.tags.get(image, "")

    def files(self, image):
        """Returns the files of an image by path, or None if it cannot be pulled: its tag is `missing`."""
        name, tag = re.search(r"([^/:@]+)(?::([^/@]+))?(@.*)?$", image).group(1, 2)
        if tag == "missing":
            return None
        if not (PROGRAMS / name).is_file():
            return {"/app": self._app}
        return {"/entrypoint": PROGRAMS / name, f"/{name}": PROGRAMS / name, "/pod-supervisor": PROGRAMS / "pod-supervisor"}

    def start(self, container, command):
        """Starts a command in a container, and returns its `Process`."""
        root = container.root
        for path, source in container.mounts.items():
            link = root / path.lstrip("/")
            link.parent.mkdir(parents=True, exist_ok=True)
            if not link.is_symlink():
                link.symlink_to(source)

        def locate(word):
            """The library redirects only files that exist, and cannot be loaded into the static supervisor."""
            is_mounted = any(f"{word}/".startswith(f"{path}/") for path in container.mounts)
            return f"{root}{word}" if is_mounted else word

        words = []
        for word in command:
            words.append(locate(word))
            if word == "run" and words[-2].endswith("/pod-supervisor") and "--termination-log" not in command:
                words += ["--termination-log", container.termination_log]
        return Process(*words, environment={
            "PATH": os.environ["PATH"], **{name: locate(value) for name, value in container.environment.items()},
            "LD_PRELOAD": str(self._library), "CONTAINER_ROOT": str(root), "CONTAINER_IP": container.pod.ip})
