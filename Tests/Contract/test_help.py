"""Every program explains itself without any configuration."""

import unittest

from test_boolean_flags import PRODUCTS, run


class Help(unittest.TestCase):
    def test_help_needs_no_required_option(self):
        self.assertIn("exporter-merger", PRODUCTS)
        for product in PRODUCTS:
            with self.subTest(product):
                done = run(product, "--help")
                self.assertEqual((done.returncode, done.stderr), (0, ""))
                self.assertIn(f"USAGE: {product}", done.stdout)
