"""Tests the coding client tutorial with the real Claude Code and Codex CLI."""

import sysconfig
import unittest

from pages import run_pages

PACKAGES = sysconfig.get_path("purelib")
CLIENTS = f"""
. Tests/Documents/cortex.sh
PATH="{PACKAGES}/claude_agent_sdk/_bundled:{PACKAGES}/codex_cli_bin/bin:$PATH"
# The clients must not use the developer's own accounts and settings.
unset "${{!ANTHROPIC_@}}" "${{!CLAUDE@}}" "${{!CODEX_@}}" "${{!OPENAI_@}}"
export CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1 CLAUDE_CODE_MAX_RETRIES=0
"""


class CodingClients(unittest.TestCase):
    def test_tutorial(self):
        run_pages(self, "docs/tutorials/coding-client.md", CLIENTS, substitutions={
            "make demo-cortex": "demo",
            # The tests' copy of the repository has no .git.
            "codex exec ": "codex exec --skip-git-repo-check -c analytics.enabled=false -c features.plugins=false ",
        })
