"""Every Boolean flag of every program takes a value, as in Kubernetes: --flag=true and --flag=false."""

import json
import subprocess
import unittest

from testbed import PROGRAMS, ROOT, TIMEOUT

PRODUCTS = sorted(readme.parent.name for readme in (ROOT / "cluster/applications").glob("*/README.md"))


def run(*command, **variables):
    return subprocess.run([PROGRAMS / command[0], *command[1:]], env=variables, capture_output=True, text=True,
                          timeout=TIMEOUT, check=False)


def commands(command, parents=()):
    """Yields each way to invoke a command of a help dump, with its flags and its required arguments."""
    words = (*parents, command["commandName"])
    arguments = command.get("arguments", [])
    flags = [("--" if name["kind"] == "long" else "-") + name["name"]
             for argument in arguments if argument["kind"] == "flag" for name in argument["names"]]
    required = ["1" for argument in arguments if argument["kind"] == "positional" and not argument["isOptional"]]
    if flags := [flag for flag in flags if flag not in ("-h", "-help", "--help", "--version")]:
        yield words, flags, required
    for subcommand in command.get("subcommands", []):
        for path, *rest in commands(subcommand, words):
            yield path, *rest
            if path[len(words):] == (command.get("defaultSubcommand"),):
                yield words, *rest


class BooleanFlags(unittest.TestCase):
    def test_every_flag_takes_a_value(self):
        tested = set()
        for product in PRODUCTS:
            for words, flags, required in commands(json.loads(run(product, "--experimental-dump-help").stdout)["command"]):
                tested |= set(flags)
                with self.subTest(" ".join(words)):
                    # The unknown option keeps servers from starting. The parser reports it only if the rest is valid.
                    for value in ("true", "false"):
                        done = run(*words, *required, *(f"{flag}={value}" for flag in flags), "--zzz")
                        needs_force = words == ("exactly-one-pod-hook", "release") and value == "false"
                        self.assertIn("--force is missing" if needs_force else "Unknown option '--zzz'", done.stderr)
                    done = run(*words, *required, *(f"{flag}=maybe" for flag in flags))
                    self.assertEqual((done.returncode, done.stderr.splitlines()), (64, [
                        f"error: {flag}: invalid value 'maybe'; allowed: true or false" for flag in flags]))
        self.assertLess({"--enable-sidecar-containers", "--force", "--access-log", "--allow-anonymous"}, tested)

    def test_a_value_overrides_the_environment(self):
        for value, variable in (("true", "false"), ("false", "true")):
            with self.subTest(value):
                # A server name is an error unless TLS is on. The invalid thread count always ends the program.
                done = run("redis-proxy", f"--remote-tls={value}", "--remote-server-name=a", "--threads=0",
                           REMOTE_TLS=variable)
                self.assertEqual("error: --remote-tls:" in done.stderr, value == "false", done.stderr)
