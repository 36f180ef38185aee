"""nodriver, pydoll and Selenium, unchanged."""

import asyncio
import shutil
import unittest
import uuid

import nodriver
from pydoll.browser.chromium import Chrome
from selenium import webdriver

from servers import Server, Site
from testbed import TIMEOUT


def run(coroutine):
    return asyncio.run(asyncio.wait_for(coroutine, TIMEOUT))


class Clients(unittest.TestCase):
    def start(self):
        self.site = self.enterContext(Site())
        return self.enterContext(Server("--allow-private-networks"))

    def test_nodriver(self):
        server = self.start()

        async def visit():
            browser = await nodriver.start(host="127.0.0.1", port=server.port)
            tab = browser.main_tab
            loaded = asyncio.Event()
            # `get` returns before the page has loaded.
            tab.add_handler(nodriver.cdp.page.LoadEventFired, lambda *_: loaded.set())
            await tab.send(nodriver.cdp.page.enable())
            await tab.send(nodriver.cdp.page.navigate(self.site.url))
            await loaded.wait()
            return (await tab.select("h1", timeout=TIMEOUT)).text

        self.assertEqual(run(visit()), "Welcome")

    def test_pydoll_opens_a_connection_for_each_tab(self):
        server = self.start()

        async def visit():
            browser = Chrome()
            first = await browser.connect(f"ws://{server.address}/?session={uuid.uuid4()}")
            second = await browser.new_tab(browser_context_id=await browser.create_browser_context())
            titles = []
            for tab in (first, second):
                await tab.go_to(self.site.url)
                titles.append((await tab.execute_script("document.title"))["result"]["result"]["value"])
            await browser.close()
            return titles

        self.assertEqual(run(visit()), ["home", "home"])

    def test_selenium(self):
        server = self.start()
        options = webdriver.ChromeOptions()
        options.debugger_address = server.address
        driver = webdriver.Chrome(options, webdriver.ChromeService(shutil.which("chromedriver")))
        self.addCleanup(driver.quit)
        driver.get(self.site.url)
        self.assertEqual(driver.title, "home")


if __name__ == "__main__":
    unittest.main()
