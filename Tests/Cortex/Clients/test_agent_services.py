"""Pages of GitHub, Slack and Google, which agents read through the services' APIs."""

import pathlib
import shutil
import tempfile
import unittest

from agents import AgentCase
from services import GITHUB_TOKEN, SLACK_TOKEN, Services
from test_agent import pdf

DOCUMENT = "https://docs.google.com/document/d/1abcdefghijklmnopqrstuvwxyz/edit"


class ServicesOfOthers(AgentCase):
    @classmethod
    def setUpClass(cls):
        cls.services = Services()
        cls.addClassCleanup(cls.services.stop)
        folder = pathlib.Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, folder)
        (folder / "key.json").write_text(cls.services.key_file)
        cls.variables = {
            "GITHUB_TOKEN": GITHUB_TOKEN, "GITHUB_URL": cls.services.url,
            "SLACK_BOT_TOKEN": SLACK_TOKEN, "SLACK_URL": cls.services.url,
            "GOOGLE_SERVICE_ACCOUNT_KEY": str(folder / "key.json"), "GOOGLE_URL": cls.services.url,
        }
        super().setUpClass()

    def test_an_issue_with_more_comments_than_a_page(self):
        result = self.open(f"{self.services.url}/o/r/issues/7")
        for part in ("# It breaks", "by ann", "comment 1\n", "comment 250"):
            self.assertIn(part, result)

    def test_a_pdf_in_a_repository(self):
        self.services.pages["/repos/o/r/contents/a.pdf"] = lambda handler: handler.answer(
            ("application/vnd.github.raw", pdf("Total: 42 euros")))
        self.assertIn("Total: 42 euros", self.open(f"{self.services.url}/o/r/blob/main/a.pdf"))

    def test_the_token_follows_no_redirect_to_another_server(self):
        self.site.pages["/moved"] = "text/plain", "elsewhere"
        self.services.pages["/repos/o/r/contents/moved"] = lambda handler: handler.answer(
            ("text/plain", ""), 302, Location=f"{self.site.url}/moved")
        self.assertIn("elsewhere", self.open(f"{self.services.url}/o/r/blob/main/moved"))
        self.assertIn(GITHUB_TOKEN, str(self.services.seen[-1]))
        self.assertNotIn(GITHUB_TOKEN, str(self.site.seen))

    def test_a_service_that_takes_no_more_requests(self):
        self.services.busy = True
        self.addCleanup(setattr, self.services, "busy", False)
        self.assertRegex(self.open(f"{self.services.url}/o/r/issues/7#"), "no more requests.*minutes")

    def test_a_message_in_a_public_channel_only(self):
        result = self.open("https://x.slack.com/archives/C1/p1700000000000100")
        self.assertIn("Lunch at <one>?", result)
        self.assertIn("private", self.open("https://x.slack.com/archives/C2/p1700000000000100"))

    def test_a_document_for_a_signed_claim(self):
        self.assertIn("First **bread**, then butter.", self.open(DOCUMENT))


if __name__ == "__main__":
    unittest.main()
