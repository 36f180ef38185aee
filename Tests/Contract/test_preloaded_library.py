"""Every program keeps its arguments when a library is preloaded, as tracing agents do with LD_PRELOAD."""

import subprocess
import unittest

from testbed import PROGRAMS, ROOT, TIMEOUT

PRODUCTS = sorted(readme.parent.name for readme in (ROOT / "cluster/applications").glob("*/README.md"))


def run(*command, **variables):
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    return done.returncode, done.stdout, done.stderr


class PreloadedLibrary(unittest.TestCase):
    def test_a_library_that_sets_a_variable_changes_no_argument(self):
        # libfaketime adds an environment variable before the Swift runtime starts.
        library = subprocess.check_output(["faketime", "-m", "now", "printenv", "LD_PRELOAD"], text=True).strip()
        for product in PRODUCTS:
            for arguments in (["--version"], ["", "two words", ""]):
                with self.subTest(product=product, arguments=arguments):
                    command = (PROGRAMS / product, *arguments)
                    self.assertEqual(run(*command, LD_PRELOAD=library), run(*command))
