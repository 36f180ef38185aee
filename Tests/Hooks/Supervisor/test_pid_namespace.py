"""Tests of `--pid-namespace`, with and without the capability that makes a user namespace unnecessary."""

import signal
import subprocess

from supervisor_case import IS_ROOT, STUBBORN, SupervisorTest, shell

OPTION = ["--pid-namespace", "true"]


class WithSysAdmin(SupervisorTest):
    prefix = ()

    def test_the_command_is_pid_1_with_the_same_user_and_capabilities(self):
        report = "id -u; grep -E 'Cap(Eff|Bnd)' /proc/self/status"
        self.volume.grant()
        _, expected = self.start(shell(report), prefix=self.prefix).finish()
        container = self.start(shell(f"echo $$; {report}; exit 3"), *OPTION, prefix=self.prefix)
        self.assertEqual(container.finish(), (3, f"1\n{expected}"))

    def test_signals_arrive_and_no_process_outlives_the_fence(self):
        container = self.start_holding(shell(f"setsid sleep 1000 & {STUBBORN}"), *OPTION, prefix=self.prefix)
        container.signal(signal.SIGTERM)
        self.assertEqual(container.line(), "stop")
        self.volume.revoke()
        self.assert_fenced(container, "")

    def test_of_two_supervisors_only_the_inner_one_creates_it(self):
        inner = self.new_volume()
        inner.grant()
        command = inner.wrap("run", shell("echo started; echo $$"), *OPTION)
        self.assertEqual(self.start_holding(command, *OPTION, prefix=self.prefix).finish(), (0, "1\n"))


class WithoutSysAdmin(WithSysAdmin):
    prefix = ("setpriv", "--bounding-set=-sys_admin,-net_admin")

    def test_a_user_without_capabilities_gets_it_too(self):
        user = ["setpriv", "--reuid=1000", "--regid=1000", "--clear-groups"] if IS_ROOT else []
        done = subprocess.run([*user, self.volume.program, "prepare", *OPTION], capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_a_try_that_fails_says_what_to_change(self):
        # Linux maps root only for a process with SETFCAP.
        prefix = ["setpriv", "--bounding-set=-sys_admin,-setfcap"]
        for command in ([self.volume.program, "prepare", *OPTION], [self.volume.program, "pause", *OPTION]):
            done = subprocess.run(["unshare", *([] if IS_ROOT else ["--map-root-user"]), *prefix, *command],
                                  capture_output=True, text=True, timeout=30)
            self.assertEqual(done.returncode, 1)
            self.assertIn("add the capability SYS_ADMIN", done.stderr)
        self.assertEqual(self.start(["true"], *OPTION, prefix=prefix).finish(), (1, ""))
