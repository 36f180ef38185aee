"""Assertions about what a webhook logs and reports about its store."""

import unittest

from webhook_process import Hook

UNSAFE, UNUSABLE = "store is not set up safely", "store cannot be used"
UNCHECKED = "store could not be checked"
DURABLE = ("--appendonly", "yes", "--appendfsync", "always")


def findings(hook, message):
    return [event["finding"] for event in hook.events() if event["message"] == message]


class Case(unittest.TestCase):
    def start(self, name, *options, **variables):
        return self.enterContext(Hook(name, *options, ready=False, **variables))

    def expect(self, hook, message, address, *phrases):
        """Waits for a finding that names the server and contains all phrases."""
        def find():
            return [finding for finding in findings(hook, message)
                    if all(phrase in finding for phrase in (address, *phrases))]

        hook.wait_until(find, f"{message}: {phrases}")

    def expect_unusable(self, hooks, address, *phrases):
        for hook in hooks:
            self.expect(hook, UNUSABLE, address, *phrases)
            hook.wait_until_unready(address, *phrases)
            self.assertEqual(hook.get("/healthz").status, 200)

    def expect_working(self, hooks):
        for hook in hooks:
            hook.wait_until_ready()
            response = hook.review("pod", hook.name)
            self.assertTrue(response["allowed"], response)

    def expect_no_findings(self, hooks):
        for hook in hooks:
            hook.wait_for_log('"store checked"')
            self.assertEqual(findings(hook, UNSAFE) + findings(hook, UNUSABLE), [])
            hook.wait_until_ready()
