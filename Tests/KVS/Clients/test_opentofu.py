"""OpenTofu with http-kvs as its HTTP backend."""

import json
import os

from local_process import Process
from servers import ServerTest, basic
from testbed import TIMEOUT

# The provisioner waits, with the lock held, until the test closes the named pipe `gate`.
CONFIGURATION = """
terraform {
  backend "http" {}
}
resource "terraform_data" "example" {
  provisioner "local-exec" { command = "touch started; cat gate" }
}
"""


class OpenTofu(ServerTest):
    def configure(self, lock_path="/team/state", unlock_path=None, **methods):
        self.server, self.project = self.start_with_tokens(), self.folder()
        (self.project / "main.tf").write_text(CONFIGURATION)
        os.mkfifo(self.project / "gate")
        settings = methods | {
            "address": f"{self.server.url}/team/state", "username": "tofu", "password": "builder",
            "lock_address": self.server.url + lock_path,
            "unlock_address": self.server.url + (unlock_path or lock_path)}
        self.options = {"cwd": self.project, "env": {
            "PATH": os.environ["PATH"], "HOME": self.project, "TF_CLI_ARGS": "-no-color",
            **{f"TF_HTTP_{name.upper()}": value for name, value in settings.items()}}}
        self.tofu("init")

    def tofu(self, *arguments, status=0):
        return self.run_client("tofu", *arguments, status=status, **self.options)

    def start_apply(self):
        apply = self.enterContext(Process("tofu", "apply", "-auto-approve", **self.options))
        apply.wait_until((self.project / "started").exists, "the provisioner runs")
        return apply

    def finish(self, apply, status):
        (self.project / "gate").write_text("")
        self.assertEqual(apply.process.wait(TIMEOUT), status, apply.output)

    def state(self):
        return self.server.request("GET", "/team/state", headers=basic("owner"))

    def check_that_the_lock_excludes_and_the_state_is_saved(self):
        apply = self.start_apply()
        self.assertIn("already locked", self.tofu("plan", status=1))
        self.finish(apply, status=0)
        self.assertIn("No changes", self.tofu("plan"))
        self.assertEqual([resource["name"] for resource in self.state().json()["resources"]], ["example"])
        self.assertEqual(self.server.keys(headers=basic("owner")), ["team/state"])

    def test_default_methods(self):
        self.configure()
        self.check_that_the_lock_excludes_and_the_state_is_saved()

    def test_put_and_delete_on_the_state_address(self):
        self.configure(lock_method="PUT", unlock_method="DELETE", update_method="PUT")
        self.check_that_the_lock_excludes_and_the_state_is_saved()

    def test_post_and_delete_on_a_separate_lock_address(self):
        self.configure("/team/state/lock", lock_method="POST", unlock_method="DELETE")
        self.check_that_the_lock_excludes_and_the_state_is_saved()

    def test_post_on_two_addresses(self):
        self.configure("/team/lock", "/team/unlock", lock_method="POST", unlock_method="POST")
        self.check_that_the_lock_excludes_and_the_state_is_saved()

    def test_the_former_holder_cannot_write_after_force_unlock(self):
        self.configure()
        apply = self.start_apply()
        holder = self.server.request("LOCK", "/team/state", json.dumps({"ID": "other"}), basic("owner")).json()
        self.tofu("force-unlock", "-force", holder["ID"])
        before = self.state().body
        self.finish(apply, status=1)
        self.assertEqual(self.state().body, before)
        self.tofu("plan")
