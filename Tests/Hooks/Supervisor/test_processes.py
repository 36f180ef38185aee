"""Tests that a supervised application runs as it would without the supervisor."""

import json
import os
import pathlib
import re
import signal
import subprocess

from supervisor_case import IS_ROOT, Container, SupervisorTest, children, python, shell, status
from testbed import ROOT, eventually

# Prints the number of each signal that it receives, and exits on SIGTERM.
SIGNAL_PRINTER = """
all = signal.valid_signals()
signal.pthread_sigmask(signal.SIG_BLOCK, all)
{setup}
print('started')
while (number := signal.sigwait(all)) != signal.SIGTERM:
    print(int(number))
"""


class AsPID1(SupervisorTest):
    def run_to_end(self, command, **settings):
        self.volume.grant(token=7)
        self.container = self.start(command, **settings)
        return self.container.finish()

    def open_terminal(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        return keyboard, terminal

    def test_exit_codes_pass_through_silently(self):
        for script, code in [("exit 0", 0), ("exit 42", 42), ("exit 255", 255), ("kill -KILL $$", 137)]:
            self.assertEqual(self.run_to_end(shell(script)), (code, ""))
            self.assertEqual(self.container.errors, "")
            self.assertFalse(self.termination_log.exists())

    def test_arguments_and_environment_are_unchanged(self):
        script = "cat /proc/$$/cmdline /proc/$$/environ"
        command = [*shell(script), "", "--", "--help", "$(A) ü", "\udcff"]
        variables = [f"PATH={os.defpath}", "A=\udcfe"]
        expected = [*command, *variables, "HIPPOCAMPUS_FENCING_TOKEN=7", ""]
        self.assertEqual(self.run_to_end(command, prefix=["env", "-i", *variables]), (0, "\0".join(expected)))

    def test_only_the_application_shows_its_command(self):
        container = self.start_holding(shell("echo started; exec sleep 1000"))
        for pid in (container.supervisor, container.watchdog):
            arguments = pathlib.Path(f"/proc/{pid}/cmdline")
            eventually(lambda: arguments.read_text().rstrip("\0") == str(self.volume.program), "only the name is left")

    def test_descriptors_and_signal_settings_are_unchanged(self):
        prefix = ["env", "--ignore-signal=CHLD,HUP"]
        for command in (["ls", "/proc/self/fd"], ["grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"]):
            expected = subprocess.run([*prefix, *command], capture_output=True, text=True).stdout
            self.assertEqual(self.run_to_end(command, prefix=prefix), (0, expected))

    def test_a_command_that_cannot_run(self):
        for program, code, reason in [("absent", 127, "No such file or directory"), ("/", 126, "Permission denied")]:
            self.assertEqual(self.run_to_end([program], environment={"PATH": os.defpath}), (code, ""))
            self.assertEqual(self.container.errors, f"pod-supervisor: cannot run '{program}': {reason}\n")
            self.assertEqual(self.termination_log.read_text(), f"cannot run '{program}': {reason}")

    def test_forwards_every_signal_to_the_main_process_only(self):
        container = self.start_holding(python(SIGNAL_PRINTER.format(
            setup="child = os.posix_spawnp('sleep', ['sleep', '1000'], os.environ)")))
        for number in sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM}):
            container.signal(number)
            self.assertEqual(container.line(), str(int(number)))
        [child] = children(children(container.watchdog)[0])
        self.assertEqual(int(status(child, "ShdPnd"), 16), 0)
        container.signal(signal.SIGTERM)
        self.assertEqual(container.finish(), (0, ""))

    def test_signals_to_the_group_or_the_parent_do_not_come_back(self):
        container = self.start_holding(python(SIGNAL_PRINTER.format(
            setup="os.kill(0, 40); os.kill(os.getppid(), 41); os.kill(os.getppid(), signal.SIGSTOP)")))
        container.signal(42)
        self.assertEqual([container.line(), container.line()], ["40", "42"])
        container.signal(signal.SIGTERM)
        self.assertEqual(container.finish(), (0, ""))

    def test_reaps_orphans(self):
        container = self.start_holding(shell("(true &); (true &); echo started; exec sleep 1000"))
        eventually(lambda: len(children(container.watchdog)) == 1, "only the application is left")

    def test_everything_ends_with_the_application(self):
        self.assertEqual(self.run_to_end(shell("(setsid sleep 1000 &); sleep 1000 & exit 3")), (3, ""))

    def test_the_application_owns_the_terminal(self):
        keyboard, terminal = self.open_terminal()
        setup = "assert os.getpid() == os.getsid(0) == os.tcgetpgrp(os.open('/dev/tty', os.O_RDWR))"
        inner = self.new_volume()
        inner.grant()
        application = python(SIGNAL_PRINTER.format(setup=setup))
        for command in (application, inner.wrap("run", application)):
            container = self.start_holding(command, terminal=terminal)
            os.write(keyboard, b"\x03")
            self.assertEqual(container.line(), str(int(signal.SIGINT)))
            # A second SIGINT would arrive before this.
            container.signal(signal.SIGTERM)
            self.assertEqual(container.finish(), (0, ""))

    def test_ctrl_z_does_not_suspend_the_application(self):
        keyboard, terminal = self.open_terminal()
        container = self.start_holding(shell("echo started; read line; echo $line"), terminal=terminal)
        os.write(keyboard, b"\x1aawake\n")
        self.assertEqual(container.finish(), (0, "awake\n"))

    def test_a_shell_has_job_control(self):
        keyboard, terminal = self.open_terminal()
        script = "sh -c 'echo started; read line; echo $line'; echo $?; fg >/dev/null"
        container = self.start_holding(["bash", "--norc", "-ic", script], terminal=terminal, stderr=terminal)
        os.write(keyboard, b"\x1a")
        self.assertEqual(container.line(), str(128 + signal.SIGTSTP))
        os.write(keyboard, b"resumed\n")
        self.assertEqual(container.finish(), (0, "resumed\n"))


class InASharedPIDNamespace(AsPID1):
    is_pid_1 = False


class Namespace(SupervisorTest):
    def test_the_application_can_signal_all_processes(self):
        self.volume.grant()
        container = self.start(shell("sleep 1000 & kill -TERM -1; wait $!; echo $?"))
        self.assertEqual(container.finish(), (0, "143\n"))

    def test_a_pid_file_never_names_a_supervisor_or_a_watchdog(self):
        inner = self.new_volume()
        inner.grant()
        # Prints its PID, and then those of all supervisors and watchdogs.
        application = shell("echo $$ $(grep -lx pod-supervisor /proc/[0-9]*/task/*/comm | cut -d/ -f5)")
        written, taken = set(), set()
        for command, count in ((application, 2), (inner.wrap("run", application), 4)):
            # The container runtime uses some PIDs before the start, and probes use more during a wait.
            for before, during in ((0, 0), (1, 0), (2, 1), (5, 2), (0, 400)):
                container = self.start(command, prefix=shell("/bin/true; " * before + 'exec "$0" "$@"'))
                self.volume.await_waiting()
                # The first supervisor can report that before the others have been created.
                last = container.supervisor
                for _ in range(count - 1):
                    last = eventually(lambda: children(last), "the next supervisor or watchdog exists")[0]
                user = [] if IS_ROOT else ["--user", "--preserve-credentials"]
                subprocess.run(["nsenter", "--target", str(container.supervisor), *user, "--pid",
                                *shell("(:); " * during + ":")], check=True)
                self.volume.grant()
                own, *others = map(int, container.finish()[1].split())
                self.volume.revoke()
                self.assertEqual(len(others), count)
                written.add(own)
                taken.update(others)
        # Linux reuses only PIDs from 300, so this also holds for every later process of the application.
        self.assertLess(max(taken), 300)
        self.assertGreaterEqual(min(written), 300)

    def test_a_nested_supervisor_waits_for_both_grants_and_passes_the_fencing_token_on(self):
        inner = self.new_volume()
        inner.grant()
        container = self.start(inner.wrap("run", shell("echo $HIPPOCAMPUS_FENCING_TOKEN")))
        container.line("stderr")
        self.assertFalse(inner.reports("running"))
        inner.revoke()
        self.volume.grant(token=7)
        inner.await_waiting()
        inner.grant()
        self.assertEqual(container.finish(), (0, "7\n"))

    def test_tini_is_told_to_adopt_orphans(self):
        self.volume.grant()
        (self.volume.path / "tini").symlink_to("/usr/bin/env")
        self.assertIn("TINI_SUBREAPER=1\n", self.start([self.volume.path / "tini"]).finish()[1])

    def test_the_documented_command_runs_an_init_system_as_pid_1(self):
        page = (ROOT / "docs/troubleshooting.md").read_text()
        command = json.loads(re.search(r'^command: (\["unshare".*)', page, re.MULTILINE)[1])
        init = self.volume.path / "init"
        init.write_text("#!/bin/sh\ntrap 'echo stop; exit 0' TERM; [ $$ = 1 ] && echo started; sleep 1000 & wait\n")
        init.chmod(0o755)
        command = [word.replace("/entrypoint.sh", str(init)) for word in command]
        container = self.start_holding(command)
        container.signal(signal.SIGTERM)
        self.assertEqual(container.finish(), (0, "stop\n"))
        container = self.start_holding(command)
        self.volume.revoke()
        self.assert_fenced(container, "revoked")

    def test_runs_in_an_empty_read_only_image_as_another_user(self):
        self.volume.grant()
        root = self.volume.path
        user = ["--userspec", "1234:1234"] if IS_ROOT else []
        (root / "proc").mkdir()
        read_only = shell(f'mount --bind -o ro {root} {root} && mount --rbind /proc {root}/proc && exec "$0" "$@"')
        supervisor = ["/pod-supervisor", "run", "--directory", "/", "--container", "app", "--"]
        container = self.enterContext(Container(
            [*read_only, "/usr/sbin/chroot", *user, root, *supervisor, "/pod-supervisor", "--help"], is_pid_1=True))
        self.assertEqual(container.finish(), (2, ""))
        self.assertIn("pod-supervisor install DIR", container.errors)

    def test_uses_less_than_3_mib(self):
        def kibibytes(pid, field):
            text = pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text()
            return int(text.partition(f"\n{field}:")[2].split()[0])

        container = self.start(shell("echo started; exec sleep 1000"))
        container.line("stderr")
        eventually(lambda: kibibytes(container.supervisor, "Rss") < 3072, "a waiting supervisor is small")
        self.volume.grant()
        self.assertEqual(container.line(), "started")
        eventually(lambda: kibibytes(container.supervisor, "Rss") < 3072, "a starting supervisor is small")
        eventually(lambda: self.volume.reports("settled"), "the application has settled")
        processes = [container.supervisor, container.watchdog]
        for _ in range(5):
            wakeups = {pid: status(pid, "voluntary_ctxt_switches") for pid in processes}
            self.volume.grant()
            eventually(lambda: all(status(pid, "voluntary_ctxt_switches") != count for pid, count in wakeups.items()),
                       "both have read the renewed grant")
        for pid in processes:
            self.assertLess(kibibytes(pid, "Rss"), 3072)
        # The two share their code, which Pss counts once.
        self.assertLess(sum(kibibytes(pid, "Pss") for pid in processes), 3072)
