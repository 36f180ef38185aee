"""pyppeteer, which uses non-flat sessions. It needs an old websockets, and so its own environment."""

import asyncio
import unittest

import pyppeteer
from pyppeteer.errors import NetworkError

from servers import Server, Site
from testbed import TIMEOUT


class Pyppeteer(unittest.TestCase):
    async def visit(self, server, site):
        browser, neighbour = [await pyppeteer.connect(browserURL=server.url) for _ in range(2)]
        context = await browser.createIncognitoBrowserContext()
        for page in (await browser.newPage(), await context.newPage()):
            await page.goto(site.url, timeout=TIMEOUT * 1000)
            with self.assertRaisesRegex(NetworkError, "ftp: URLs are not allowed"):
                await page.goto("ftp://example.org")
            with self.assertRaisesRegex(NetworkError, "larger than 3 MiB"):
                await page.evaluate("text => text.length", "x" * (4 << 20))
            self.assertEqual(await page.evaluate("text => text.length", "x" * (2 << 20)), 2 << 20)
            self.assertEqual(await page.title(), "home")
            self.assertTrue((await page.screenshot()).startswith(b"\x89PNG"))
        self.assertEqual([page.url for page in await neighbour.pages()], ["about:blank"])
        for client in (browser, neighbour):
            await client.disconnect()

    def test_pages_work_and_errors_arrive(self):
        server = self.enterContext(Server("--allow-private-networks", "--max-command-bytes", "3MiB"))
        asyncio.run(asyncio.wait_for(self.visit(server, self.enterContext(Site())), TIMEOUT))


if __name__ == "__main__":
    unittest.main()
