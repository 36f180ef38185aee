"""Tests `install`, `exec`, the wait before a start, and usage errors."""

import os
import shutil
import signal
import subprocess
import termios

from grant_volume import PROGRAM, now
from supervisor_case import STUBBORN, USER_NAMESPACE, SupervisorTest, children, shell
from testbed import TIMEOUT

WAITING = "pod-supervisor: waiting until the Pod holds its lock or permit"


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, **options)


class Install(SupervisorTest):
    def test_every_user_can_use_the_files(self):
        directory = self.volume.path / "new"
        directory.mkdir()
        self.assertEqual(run(PROGRAM, "install", directory, umask=0o077).returncode, 0)
        modes = {path.name: path.stat().st_mode & 0o777 for path in directory.iterdir() if not path.is_symlink()}
        self.assertEqual(modes, {"pod-supervisor": 0o755, "state": 0o644})
        self.assertEqual((directory / "pod-supervisor").read_bytes(), PROGRAM.read_bytes())

    def test_a_second_installation_keeps_the_program_and_the_reports(self):
        self.start_holding(shell(STUBBORN))
        inode = self.volume.program.stat().st_ino
        self.assertEqual(run(PROGRAM, "install", self.volume.path).returncode, 0)
        self.assertEqual(self.volume.program.stat().st_ino, inode)
        self.assertTrue(self.volume.reports("running"))

    def test_a_full_volume_gets_no_partial_copy(self):
        script = 'mount -t tmpfs -o size=1m none "$1"; "$0" install "$1"; echo $?; ls "$1"'
        result = run("unshare", *USER_NAMESPACE, "--mount", *shell(script), PROGRAM, self.volume.path)
        self.assertEqual(result.stdout, "1\nboot\nstate\n")
        self.assertIn("No space left on device", result.stderr)


class Waiting(SupervisorTest):
    def test_starts_only_with_a_valid_grant(self):
        self.volume.grant(token=1, stop=-1)
        container = self.start(shell("echo $HIPPOCAMPUS_FENCING_TOKEN"))
        self.assertEqual(container.line("stderr"), WAITING)
        self.assertFalse(self.volume.reports("running"))
        self.volume.grant(term=2, token=2)
        self.assertEqual(container.finish(), (0, "2\n"))
        self.assertEqual(container.errors, "")

    def test_does_not_start_if_it_cannot_report(self):
        self.volume.grant()
        (self.volume.path / "state").unlink()
        container = self.start(["echo", "started"])
        self.assertEqual(container.finish(), (1, ""))
        self.assertIn("state: No such file or directory", container.errors)

    def test_exits_on_any_stop_signal(self):
        for name in "TERM INT QUIT HUP USR1 USR2 PWR WINCH RTMIN RTMAX".split():
            container = self.start(["echo", "started"])
            self.volume.await_waiting()
            container.signal(signal.Signals[f"SIG{name}"])
            self.assertEqual(container.finish(), (128 + signal.Signals[f"SIG{name}"], ""))

    def test_a_resized_terminal_is_not_a_stop_signal(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        container = self.start(["echo", "started"], terminal=terminal)
        self.volume.await_waiting()
        termios.tcsetwinsize(keyboard, (30, 100))
        container.signal(signal.SIGRTMAX)
        self.assertEqual(container.finish(), (128 + signal.SIGRTMAX, ""))

    def test_restarts_after_a_long_wait_and_then_starts(self):
        started = now()
        container = self.start(["echo", "started"], "--after-wait", "restart")
        self.volume.await_waiting()
        self.assertGreaterEqual(now() - started, 2)
        self.volume.grant()
        self.assertEqual(container.finish(), (75, ""))
        self.assertRegex(self.termination_log.read_text(), "^restarting: ")
        self.assertEqual(self.start(["echo", "started"], "--after-wait", "restart").finish(), (0, "started\n"))

    def test_a_container_that_must_restart_after_a_wait_reports_its_fence_only_then(self):
        for end in ("grant", "stop"):
            with self.subTest(end):
                container = self.start_holding(shell(STUBBORN), "--after-wait", "restart", "--after-fence", "wait")
                self.volume.revoke()
                self.assertRegex(container.line("stderr"), "fenced: .*revoked")
                self.volume.await_waiting()
                self.assertFalse(self.volume.reports("running"))
                self.assertEqual(children(container.supervisor), [])
                if end == "grant":
                    self.volume.grant(term=2)
                else:
                    container.signal(signal.SIGTERM)
                self.assert_fenced(container, "revoked")

    def test_a_container_that_is_being_stopped_reports_its_fence_at_once(self):
        container = self.start_holding(shell(STUBBORN), "--after-wait", "restart", "--after-fence", "wait")
        container.signal(signal.SIGTERM)
        self.assertEqual(container.line(), "stop")
        self.volume.revoke()
        self.assert_fenced(container, "revoked")

    def test_the_first_term_is_recorded_before_the_application_starts(self):
        record = self.volume.path.with_suffix(".runs")
        record.mkdir()
        self.addCleanup(shutil.rmtree, record)
        for term in (7, 8):
            self.volume.grant(term=term)
            self.assertEqual(self.start(["readlink", record / "first-term"]).finish(), (0, "7\n"))

    def test_a_grant_of_an_earlier_boot_is_removed(self):
        self.volume.grant()
        for boot, is_kept in ((None, True), ("earlier", False)):
            if boot:
                (self.volume.path / "boot").unlink()
                (self.volume.path / "boot").symlink_to(boot)
            subprocess.run([self.volume.program, "install", self.volume.path], check=True)
            self.assertEqual((self.volume.path / "grant").exists(), is_kept)

    def test_a_readiness_probe_fails_while_waiting(self):
        container = self.start(shell("echo started; exec sleep 1000"))
        self.volume.await_waiting()
        probe = self.volume.wrap("exec", ["echo", "probe"], "--while-waiting", "fail")
        done = subprocess.run(probe, capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.volume.grant()
        self.assertEqual(container.line(), "started")
        self.assertEqual(subprocess.check_output(probe, text=True), "probe\n")

    def test_terminating_leaves_a_file_for_the_sidecar(self):
        subprocess.run([self.volume.program, "terminating", self.volume.path], check=True)
        self.assertTrue((self.volume.path / "terminating").exists())

    def test_a_hook_runs_if_and_only_if_the_application_starts(self):
        container = self.start(shell("echo started; exec sleep 1000"), "--after-wait", "restart")
        hook = subprocess.Popen(self.volume.wrap("exec", ["echo", "hook"]), stdout=subprocess.PIPE)
        self.assertEqual(container.line("stderr"), WAITING)
        self.volume.grant()
        # The wait is short unless the machine is overloaded.
        self.assertIn((container.line(), hook.communicate(timeout=TIMEOUT)[0]), [("started", b"hook\n"), ("", b"")])


class Exec(SupervisorTest):
    def test_runs_the_command_only_while_the_application_runs(self):
        probe = self.volume.wrap("exec", shell("echo probe; exit 3"))
        container = self.start(shell(STUBBORN))
        result = run(*probe)
        self.assertEqual((result.returncode, result.stdout), (0, ""))
        self.volume.grant()
        self.assertEqual(container.line(), "started")
        result = run(*probe)
        self.assertEqual((result.returncode, result.stdout), (3, "probe\n"))

    def test_fails_for_a_container_without_a_supervisor(self):
        self.start_holding(shell(STUBBORN))
        result = run(*self.volume.wrap("exec", ["echo", "probe"], container="other"))
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertIn("container other has no running supervisor", result.stderr)


class Usage(SupervisorTest):
    def test_errors_name_the_problem(self):
        required = "--directory d --container c"
        for arguments, message in [
                ("", "pod-supervisor install DIR"),
                ("run --help", "--stop-signal SIGNAL"),
                ("start", "must be install, prepare, pause, terminating, run or exec"),
                ("install", "one directory"),
                (f"run {required}", "a command must follow --"),
                (f"run {required} --", "a command must follow --"),
                ("run --container c -- true", "are required"),
                ("run --container -- true", "--container needs a value"),
                (f"exec {required} --probe tcp:1 -- true", "unknown option '--probe'"),
                (f"run {required} --probe https:1 -- true", "http:PORT, tcp:PORT or grpc:PORT"),
                (f"run {required} --probe tcp:65536 -- true", "not 'tcp:65536'"),
                (f"run {required} --stop-signal 65 -- true", "a signal such as"),
                (f"run {required} --stop-signal SIGNONE -- true", "a signal such as"),
                (f"run {required} --after-wait start -- true", "must be restart")]:
            with self.subTest(arguments):
                result = run(PROGRAM, *arguments.split())
                self.assertEqual(result.returncode, 2)
                self.assertIn(message, result.stderr)
