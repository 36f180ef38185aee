"""The troubleshooting page is indexed by message, so each heading must match a message that exists."""

import re
import unittest

from testbed import ROOT

SOURCES = ("Sources/**/*.swift", "scripts/lib/installer/*.py", "cluster/**/*.yaml")
# Where a string literal continues on the next line.
CONTINUATION = re.compile(r'"\s*\+\s*"|"\n\s*f?"|\\\n\s*')


def pattern(message):
    """Returns a pattern for the message in source code. `…` stands for an interpolated value."""
    return re.compile(".{0,200}".join(re.escape(part) for part in message.strip("… ").split("…")))


class Troubleshooting(unittest.TestCase):
    def setUp(self):
        self.headings = re.findall(r"^### (.*)", (ROOT / "docs/troubleshooting.md").read_text(encoding="utf-8"), re.M)

    def test_every_message_exists(self):
        text = "\n".join(path.read_text(encoding="utf-8") for paths in SOURCES for path in ROOT.glob(paths))
        text = " ".join(CONTINUATION.sub("", text).split())
        messages = [heading.strip("`") for heading in self.headings if heading.startswith("`")]
        self.assertGreater(len(messages), 0)
        self.assertEqual([message for message in messages if not pattern(message).search(text)], [])

    def test_headings_are_unique(self):
        self.assertCountEqual(self.headings, set(self.headings))
