"""Runs either hook's sidecar as a local process, without a Pod."""

from local_process import Process
from testbed import PROGRAMS, free_port


class Sidecar(Process):
    """`name` is LOCKS or PERMITS. `arguments` are the container's: `sidecar`, the key, the token and options."""

    def __init__(self, name, arguments, pod="pod", node="node", **variables):
        self.token, self.address = arguments[2], f"127.0.0.1:{free_port()}"
        self.url = f"http://{self.address}"
        super().__init__(
            PROGRAMS / f"{name}-hook", *arguments, "--probe-address", self.address, "--shared-directory", ".",
            environment={"POD_NAME": pod, "POD_UID": f"uid-{pod[-60:]}", "NODE_NAME": node, **variables})

    @property
    def grant(self):
        """The text of the file that lets a supervisor run the application, or None if there is no such file."""
        try:
            return (self.directory / "grant").read_text()
        except FileNotFoundError:
            return None

    def wait_for_grant(self):
        return self.wait_until(lambda: self.grant, "the sidecar writes a grant")
