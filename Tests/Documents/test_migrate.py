"""Every setting of the original implementation that the page lists stops its program with advice."""

import re
import subprocess
import unittest

from pages import run_pages
from testbed import PROGRAMS, ROOT, TIMEOUT

HOOKS = ["exactly-one-pod-hook", "at-least-semaphore-pod-hook"]
GROUPS = {"both hooks": HOOKS,
          "the other servers": ["http-kvs", "redis-proxy", "exporter-merger", "chrome-devtools-protocol-server"]}


def run(program, *arguments, **variables):
    done = subprocess.run([PROGRAMS / program, *arguments], env=variables, capture_output=True, text=True, timeout=TIMEOUT)
    return done.returncode, done.stderr


class Migrate(unittest.TestCase):
    def test_page(self):
        run_pages(self, "docs/how-to/migrate.md", before="make redis-proxy")

    def test_each_listed_setting_is_refused_as_a_flag_and_as_a_variable(self):
        rows = re.findall(r"^\| (.+) \| (`.+`) \| (.+) \|$", (ROOT / "docs/how-to/migrate.md").read_text(), re.MULTILINE)
        self.assertGreater(len(rows), 15)
        for programs, names, last in rows:
            advice = last.strip("`") if re.fullmatch(r"`\w+`", last) else "remove it"
            for program in GROUPS.get(programs, [programs]):
                for name in re.findall(r"`(\w+)", names.replace("_…", "_FALLBACK_TIER")):
                    flag = "--" + name.lower().replace("_", "-")
                    with self.subTest(program=program, name=name):
                        for status, error in run(program, f"{flag}=1"), run(program, **{name: "1"}):
                            self.assertEqual(status, 64)
                            self.assertRegex(error, f"of the original implementation: .*{advice}")

    def test_a_variable_that_agrees_with_its_replacement_or_comes_from_a_service_is_accepted(self):
        for variables in ({"REDIS_HOST": "redis", "REDIS_ADDRESS": "redis:6379"}, {"REDIS_PORT": "tcp://10.0.0.1:6379"}):
            self.assertIn("--log-level", run("cortex-api", "--log-level=loud", **variables)[1])
        self.assertIn("PORT is a variable", run("cortex-api", PORT="9000", ADDRESS="0.0.0.0:8080")[1])

    def test_the_options_of_a_subcommand_may_precede_it(self):
        for hook in HOOKS:
            self.assertEqual(run(hook, "--lock-mode", "paper", "webhook"), run(hook, "webhook", "--lock-mode", "paper"))
            self.assertIn("invalid value 'paper'", run(hook, "--lock-mode=paper", "webhook")[1])
