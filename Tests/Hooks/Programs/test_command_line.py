"""The output and exit codes of both hooks' commands.

Tests/Documents/test_reference.py compares the options in each command's help with the reference pages.
"""

import socket
import unittest

from commands import run
from redis_topologies import Server
from sidecar_process import Sidecar
from store_checks import DURABLE
from testbed import TIMEOUT, free_port
from webhook_process import LOCKS, PERMITS, Hook

COMMANDS = ["webhook", "sidecar", "sidecar check", "status", "release"]
# The arguments, the environment, and the phrases in the error.
INVALID_IN_BOTH = [
    ("no-such-command", {}, ["no-such-command"]),
    ("webhook --no-such-option", {}, ["--no-such-option"]),
    ("webhook --port 70000", {}, ["--port", "'70000'", "0 to 65535"]),
    ("webhook", {"PORT": "x"}, ["--port", "PORT", "'x'", "0 to 65535"]),
    ("webhook", {"LOCK_MODE": "paper"}, ["--lock-mode", "LOCK_MODE", "'paper'"]),
    ("sidecar", {}, ["<key>"]),
    ("sidecar ns/key token", {"POD_UID": ""}, ["POD_UID"]),
    ("status key-without-namespace", {}, ["KEY", "'key-without-namespace'", "<namespace>/<key>"]),
    ("status --output text", {}, ["--output", "'text'", "table, wide, json"]),
    ("status --lock-mode paper", {}, ["--lock-mode", "'paper'", "redlock"])]
INVALID = {
    LOCKS: [
        ("release ns/key", {}, ["--value TOKEN or --force is missing"]),
        ("release ns/key --value x --force", {}, ["--value and --force are mutually exclusive"])],
    PERMITS: [
        ("webhook --stale-threshold-seconds 60", {},
         ["--stale-threshold-seconds", "'60'", "more than twice --heartbeat-interval-seconds", "which is 30"]),
        ("webhook --heartbeat-interval-seconds 0", {}, ["--heartbeat-interval-seconds", "'0'", "1 to 3600"]),
        ("webhook --lock-mode etcd", {}, ["--queue-redis-address", "--lock-mode etcd stores only locks"]),
        ("webhook --queue-redis-address a:1,b:2", {}, ["--queue-redis-address", "'a:1,b:2'", "one server"]),
        ("webhook --queue-redis-address redis://user:hunter2@host:1", {}, ["--queue-redis-address"]),
        ("sidecar ns/key token --length 0", {"POD_UID": "uid"}, ["--length", "'0'", "1 to 100000"]),
        ("release ns/key", {}, ["exactly one of --value PERMIT and --pod NAME"]),
        ("release ns/key --value x --pod y", {}, ["exactly one of --value PERMIT and --pod NAME"]),
        ("release key --pod y", {}, ["KEY", "'key'"])]}


class Case(unittest.TestCase):
    def expect(self, result, code, *phrases):
        self.assertEqual(result[0], code, result[1])
        for phrase in phrases:
            self.assertIn(phrase, result[1])

    def expect_error(self, result, *phrases):
        """Expects exit code 1, and one line for people in addition to the JSON logs."""
        message = "\n".join(line for line in result[1].splitlines() if not line.startswith("{"))
        self.assertRegex(message, "^error: .*$")
        self.expect((result[0], message), 1, *phrases)


class Usage(Case):
    def test_every_command_has_help(self):
        for name in LOCKS, PERMITS:
            self.expect(run(name, "--help"), 0, *(f"  {command.split()[0]} " for command in COMMANDS))
            for command in COMMANDS:
                with self.subTest(hook=name, command=command):
                    self.expect(run(name, *command.split(), "--help"), 0, f"USAGE: {name}-hook {command}")

    def test_every_command_prints_the_version(self):
        for command in ("", *COMMANDS):
            code, output = run(LOCKS, *command.split(), "--version")
            self.assertEqual(code, 0, output)
            self.assertRegex(output, r"^\d+\.\d+.*\n$")

    def test_the_help_of_sidecar_shows_both_of_its_forms(self):
        for name, option in ((LOCKS, "--expiration-seconds"), (PERMITS, "--length")):
            result = run(name, "sidecar", "--help")
            self.expect(result, 0, "sidecar <key> <token>", "sidecar check --probe-address", "--redis-addresses", option)
            self.assertEqual(run(name, "sidecar", "-h"), result)

    def test_an_invalid_option_is_exit_code_64_and_one_line_without_secrets(self):
        for name, cases in INVALID.items():
            for arguments, variables, phrases in INVALID_IN_BOTH + cases:
                with self.subTest(hook=name, arguments=arguments, **variables):
                    code, output = run(name, *arguments.split(), **variables)
                    self.expect((code, output), 64, *phrases)
                    self.assertEqual(output.count("\n"), 1, output)
                    self.assertNotIn("hunter2", output)

    def test_all_invalid_options_are_reported_together_without_secrets(self):
        options = {"--port": "x", "--lameduck": "y", "--operator-view": "z", "--redis-timeout": "0s",
                   "--redis-addresses": "redis://user:hunter2@host:1", "--log-level": "loud"}
        code, output = run(LOCKS, "webhook", *(word for pair in options.items() for word in pair), VARIANT="Not A Label")
        self.assertEqual(code, 64)
        named = [[name for name in (*options, "VARIANT") if name in line] for line in output.splitlines()]
        self.assertCountEqual(named, [[name] for name in (*options, "VARIANT")])
        self.assertNotIn("hunter2", output)


class Failures(Case):
    def run_webhook(self, *options):
        with Hook(LOCKS, "--lock-mode", "memory", *options, ready=False) as hook:
            return hook.process.wait(TIMEOUT), hook.output

    def test_a_missing_certificate_suggests_a_secret(self):
        self.expect_error(self.run_webhook("--certDir", "/missing"), "/missing/tls.crt", "mount a Secret")

    def test_a_port_in_use_is_named_with_its_option(self):
        port = free_port()
        address = f"127.0.0.1:{port}"
        self.enterContext(socket.create_server(("127.0.0.1", port)))
        for option, value in (("--port", port), ("--monitor-address", address), ("--probe-address", address)):
            self.expect_error(self.run_webhook(option, value), str(port), "in use", option)
        result = run(LOCKS, "sidecar", "ns/key", "token", "--probe-address", address, POD_UID="uid", POD_NAME="pod")
        self.expect_error(result, str(port), "in use", "--probe-address")

    def test_commands_name_the_redis_server_that_is_down(self):
        address = f"127.0.0.1:{free_port()}"
        for name, option, holder in ((LOCKS, "--redis-addresses", "--force"), (PERMITS, "--queue-redis-address", "--pod x")):
            for command in ("status", "status ns/key", f"release ns/key {holder}"):
                with self.subTest(hook=name, command=command):
                    result = run(name, *command.split(), option, address)
                    self.expect_error(result, address)
                    self.assertEqual(result[1].count("\n"), 1, result[1])

    def test_check_reports_that_nothing_is_listening(self):
        for start in ("127.0.0.1:", "[::1]:", "unix:@nobody-", "unix:/nobody-"):
            address = f"{start}{free_port()}"
            self.expect_error(run(LOCKS, "sidecar", "check", "--probe-address", address, "--path", "/held"),
                              f"no response from the sidecar at {address}: nothing is listening")

    def test_without_redis_a_sidecar_keeps_its_gate_closed_and_keeps_trying(self):
        def check(path):
            return run(LOCKS, "sidecar", "check", "--probe-address", sidecar.address, "--path", path)

        server = self.enterContext(Server(*DURABLE))
        server.kill()
        sidecar = self.enterContext(Sidecar(LOCKS, ["sidecar", "ns/key", "token", "--redis-addresses", server.address]))
        sidecar.wait_until(lambda: sidecar.output.count("lock could not be read") >= 2, "it has tried twice")
        # The start of the token's SHA-256 hash.
        identifier = "3c469e9d6c5875d3"
        self.assertEqual(check(f"/startupz/{identifier}"), (1, "503 waiting for the lock\n"))
        self.expect(check("/startupz/0"), 1, "404 ")
        server.start()
        sidecar.wait_for_log("gate opened")
        self.assertEqual(check(f"/startupz/{identifier}"), (0, "200 open\n"))
        self.expect(check(f"/held/{identifier}"), 0)
        self.assertEqual(sidecar.terminate(), 0)
