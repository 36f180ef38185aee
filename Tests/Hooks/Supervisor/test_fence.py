"""Tests that no process of an application outlives its grant."""

import fcntl
import os
import select
import signal
import subprocess
import time

from grant_volume import HOUR, now
from supervisor_case import FENCED, IS_ROOT, STUBBORN, USER_NAMESPACE, SupervisorTest, children, python, shell, status
from testbed import TIMEOUT, eventually

# Leaves processes that are in other sessions and whose parents have exited.
DAEMONS = "(setsid sh -c '(setsid sleep 1000 &); sleep 1000' &); "


class AsPID1(SupervisorTest):
    def with_capabilities(self, *kept):
        """A prefix that leaves root only the given capabilities."""
        user = ["unshare", *USER_NAMESPACE] if USER_NAMESPACE and not self.is_pid_1 else []
        return [*user, "setpriv", "--bounding-set", ",".join(["-all", *(f"+{name}" for name in kept)])]

    def suspend(self, container):
        container.signal(signal.SIGSTOP)
        eventually(lambda: status(container.supervisor, "State") == "T", "the supervisor is suspended")

    def open_processes(self, container):
        """Descriptors of the application and its orphans. Each becomes readable when its process exits."""
        processes = [os.pidfd_open(pid) for pid in children(container.watchdog)]
        for process in processes:
            self.addCleanup(os.close, process)
        return processes

    def test_an_application_settles_after_half_a_second_of_rest_or_a_second_of_work(self):
        for script, seconds in ((STUBBORN, 0.5), ("echo started; while :; do :; done", 1),
                                ("echo started; while :; do sleep 0.01; done", 1)):
            with self.subTest(script):
                began = now()
                container = self.start_holding(shell(script))
                eventually(lambda: self.volume.reports("settled"), "the application has settled")
                self.assertGreaterEqual(now() - began, seconds)
                self.volume.revoke()
                self.assert_fenced(container, "revoked")

    def test_an_application_that_cannot_get_on_does_not_settle(self):
        """Until its child has opened the pipe, `posix_spawn` waits as for a disk, and uses no CPU time."""
        pipe = self.volume.path / "pipe"
        os.mkfifo(pipe)
        self.start_holding(python(f"""print("started")
os.posix_spawn("/bin/true", ["true"], {{}}, file_actions=[(os.POSIX_SPAWN_OPEN, 0, "{pipe}", os.O_RDONLY, 0)])
signal.pause()"""))
        time.sleep(2)
        self.assertFalse(self.volume.reports("settled"))
        pipe.write_text("")
        eventually(lambda: self.volume.reports("settled"), "the application has settled")

    def test_stops_and_then_kills_at_the_deadlines(self):
        container = self.start_holding(shell(DAEMONS + STUBBORN))
        stop, _ = self.volume.grant(stop=0.3)
        self.assertEqual(container.line(), "stop")
        self.assertGreaterEqual(now(), stop)
        _, kill = self.volume.grant(stop=0, kill=0.3)
        self.assert_fenced(container, "not renewed")
        self.assertGreaterEqual(now(), kill)
        self.assertEqual(container.errors, f"pod-supervisor: {self.termination_log.read_text()}\n")

    def test_kills_without_a_stop_signal_when_the_grant_is_gone(self):
        far = int((now() + HOUR) * 1000)
        for reason, change in [
                ("revoked", self.volume.revoke),
                ("unreadable", lambda: self.volume.write("")),
                ("unreadable", lambda: self.volume.write(f"v1 1 - {far} {far}")),
                ("acquired again", lambda: self.volume.grant(term=2)),
                ("not renewed", lambda: self.volume.grant(stop=-1, kill=-1))]:
            with self.subTest(reason):
                container = self.start_holding(shell(DAEMONS + STUBBORN))
                change()
                self.assert_fenced(container, reason)

    def test_an_application_that_exits_0_on_its_stop_signal_is_fenced(self):
        for name, number in [("SIGQUIT", 3), ("3", 3), ("winch", 28), ("SIGRTMIN+3", 37), ("RTMAX-1", 63)]:
            with self.subTest(name):
                container = self.start_holding(python(
                    "all = signal.valid_signals(); signal.pthread_sigmask(signal.SIG_BLOCK, all)\n"
                    "print('started'); print(int(signal.sigwait(all)))"), "--stop-signal", name)
                self.volume.grant(stop=0)
                self.assert_fenced(container, "not renewed", output=f"{number}\n")

    def test_sleeps_while_nothing_changes(self):
        def expect_a_second_of_sleep(state, *pids):
            def sleeps():
                before = [status(pid, "voluntary_ctxt_switches") for pid in pids]
                time.sleep(1)
                return before == [status(pid, "voluntary_ctxt_switches") for pid in pids]
            eventually(sleeps, f"nothing wakes up while the application {state}")

        container = self.start(shell("trap 'echo notified' URG; " + STUBBORN))
        self.volume.await_waiting()
        expect_a_second_of_sleep("waits", container.supervisor, container.watchdog)
        self.volume.grant()
        self.assertEqual(container.line(), "started")
        self.volume.grant()
        expect_a_second_of_sleep("runs", container.supervisor, container.watchdog)
        self.volume.revoke()
        self.assert_fenced(container, "revoked")

    def test_a_renewal_does_not_undo_the_stop(self):
        container = self.start_holding(shell("trap 'echo stop' TERM; echo started; read _; read _; exit 0"),
                                       stdin=subprocess.PIPE)
        self.volume.grant(stop=0)
        self.assertEqual(container.line(), "stop")
        self.volume.grant()
        self.assert_fenced(container, "not renewed")

    def test_a_renewal_does_not_postpone_the_kill(self):
        container = self.start_holding(shell(STUBBORN))
        self.volume.grant(stop=0, kill=1)
        container.line()
        self.volume.grant()
        self.assertEqual(container.finish()[0], FENCED)

    def test_an_exit_past_the_stop_deadline_is_fenced_without_the_signal(self):
        container = self.start_holding(shell("echo started; read _; exit 0"), stdin=subprocess.PIPE)
        watchdog = container.watchdog
        self.suspend(container)
        self.volume.grant(stop=0)
        container.process.stdin.write(b"\n")
        eventually(lambda: status(watchdog, "State") == "Z", "the application exits")
        container.signal(signal.SIGCONT)
        self.assert_fenced(container, "not renewed")

    def test_a_permit_has_no_deadline_until_it_is_lost(self):
        self.volume.write("v1 1 - - -\n")
        container = self.start(shell(STUBBORN))
        self.assertEqual(container.line(), "started")
        self.volume.grant(stop=0)
        self.assertEqual(container.line(), "stop")
        self.volume.revoke()
        self.assert_fenced(container, "lost")

    def test_the_report_outlasts_every_process(self):
        container = self.start_holding(shell(DAEMONS * 10 + STUBBORN))
        processes = self.open_processes(container)
        self.assertTrue(self.volume.reports("running"))
        self.volume.revoke()
        deadline = now() + TIMEOUT
        while self.volume.reports("running") and now() < deadline:
            time.sleep(0.0005)
        self.assertEqual(select.select(processes, [], [], 0)[0], processes)

    def test_a_full_log_does_not_delay_the_fence(self):
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
        os.mkfifo(self.termination_log)
        container = self.start_holding(shell(STUBBORN), stderr=writer)
        self.volume.revoke()
        self.assertEqual(container.finish(), (FENCED, ""))

    def test_stops_an_application_that_changed_its_user(self):
        # A user namespace that an unprivileged user creates has only one user.
        user = 1234 if IS_ROOT else 0
        container = self.start_holding(
            ["setpriv", "--reuid", str(user), *shell(DAEMONS + STUBBORN)], prefix=self.with_capabilities("setuid"))
        self.volume.grant(stop=0)
        self.assertEqual(container.line(), "stop")
        self.volume.revoke()
        self.assert_fenced(container, "lost")

    def test_the_watchdog_kills_when_the_supervisor_is_suspended(self):
        for end in (self.volume.revoke, lambda: self.volume.grant(stop=0, kill=0.2)):
            container = self.start_holding(shell(DAEMONS + STUBBORN))
            watchdog = container.watchdog
            processes = self.open_processes(container)
            self.suspend(container)
            end()
            eventually(lambda: status(watchdog, "State") == "Z", "the watchdog has finished")
            self.assertEqual(select.select(processes, [], [], 0)[0], processes)
            self.volume.grant()
            container.signal(signal.SIGCONT)
            self.assert_fenced(container, "suspended or killed")

    def test_only_the_watchdog_is_protected_from_debuggers(self):
        # Reading `environ` and attaching a debugger are subject to the same check of "dumpable".
        script = ("read _ _ _ supervisor _ </proc/$PPID/stat; for pid in $supervisor $PPID; do "
                  "cat /proc/$pid/environ >/dev/null && echo open || echo protected; done; "
                  "echo log >/proc/$supervisor/fd/1")
        self.volume.grant()
        container = self.start(shell(script), prefix=self.with_capabilities())
        self.assertEqual(container.finish(), (0, "open\nprotected\nlog\n"))

    def test_fails_closed_when_the_watchdog_is_killed(self):
        container = self.start_holding(shell(DAEMONS + STUBBORN))
        os.kill(container.watchdog, signal.SIGKILL)
        self.assert_fenced(container, "watchdog")

    def test_nothing_survives_the_supervisor(self):
        container = self.start_holding(shell(DAEMONS + STUBBORN))
        container.signal(signal.SIGKILL)
        self.assertEqual(container.finish()[1], "")

    def test_either_of_two_nested_supervisors_fences(self):
        inner = self.new_volume()
        for volume in (self.volume, inner):
            inner.grant()
            container = self.start_holding(
                inner.wrap("run", shell(DAEMONS + STUBBORN), "--termination-log", self.termination_log))
            volume.grant(stop=0)
            self.assertEqual(container.line(), "stop")
            volume.revoke()
            self.assert_fenced(container, "lost")
            self.assertFalse(inner.reports("running"))


class InASharedPIDNamespace(AsPID1):
    is_pid_1 = False

    def test_other_processes_survive(self):
        # The shell is PID 1, like the pause container with `shareProcessNamespace`.
        self.is_pid_1 = True
        pause = shell('sleep 1000 >/dev/null 2>&1 & "$0" "$@"; code=$?; kill $!; wait $!; echo $code $?')
        container = self.start_holding(shell(DAEMONS + STUBBORN), prefix=pause)
        self.volume.revoke()
        self.assertEqual(container.finish(), (0, f"{FENCED} {128 + signal.SIGTERM}\n"))
