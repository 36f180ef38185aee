"""An agent (`Cortex-Mode: true`) with a scripted model, and with the real thing behind its tools."""

import json
import re
import threading
import time
import unittest

import openai
import shapes
from agents import ASK, AgentCase, Browsers
from servers import Process, free_port, get, until

ADD = {"type": "function", "function": {
    "name": "add_note", "parameters": {"type": "object", "properties": {"text": {"type": "string"}}}}}


class Pages(AgentCase):
    """Without browsers: pages are read as they come."""

    def test_a_page_becomes_text_and_the_answer_streams(self):
        self.site.pages["/"] = "text/html", (
            "<title>Hours</title><h1>Opening hours</h1>"
            "<p>From <b>nine</b>; <a href='/map'>the way</a>.</p><script>never()</script>")
        self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.chat("It opens at nine."))
        with self.agent(stream=True) as stream:
            chunks = list(stream)
        text = "".join(chunk.choices[0].delta.content or "" for chunk in chunks)
        self.assertEqual(text, "It opens at nine.")
        self.assertEqual(chunks[-1].choices[0].finish_reason, "stop")
        self.assertEqual(len({chunk.id for chunk in chunks}), 1)
        [result] = self.results(1)
        self.assertIn("# Opening hours", result)
        self.assertIn(f"[the way]({self.site.url}/map)", result)
        self.assertNotIn("never", result)

    def test_calls_of_one_round_run_side_by_side(self):
        # Each page waits until all three are asked for.
        def page(handler):
            until(lambda: len(self.site.seen) == 3, "the others are asked for")
            handler.answer(("text/plain", f"this is {handler.path}"))

        self.site.pages |= {f"/{number}": page for number in range(3)}
        self.call(*(("open_url", {"url": f"{self.site.url}/{number}"}) for number in range(3)))
        self.provider.answer(shapes.chat("Done."))
        self.agent()
        results = self.results(1)
        for number in range(3):
            self.assertIn(f"this is /{number}", results[number])

    def test_tools_of_the_client_in_the_same_turn(self):
        self.site.pages["/"] = "text/plain", "Bring bread."
        self.call(("open_url", {"url": self.site.url}))
        self.call(("add_note", {"text": "bread"}))
        first = self.agent(tools=[ADD]).choices[0]
        self.assertEqual(first.finish_reason, "tool_calls")
        [call] = first.message.tool_calls
        self.assertEqual((call.function.name, json.loads(call.function.arguments)),
                         ("add_note", {"text": "bread"}))
        self.assertLessEqual({"open_url", "add_note"}, self.offered())
        self.provider.answer(shapes.chat("Noted."))
        second = self.agent(tools=[ADD], messages=[
            *ASK, first.message.to_dict(),
            {"role": "tool", "tool_call_id": call.id, "content": "ok"}])
        self.assertEqual(second.choices[0].message.content, "Noted.")
        # The model still knows what it has read for this.
        page, note = self.results(2)
        self.assertIn("Bring bread.", page)
        self.assertEqual(note, "ok")

    def test_a_pdf_a_picture_and_what_is_neither(self):
        self.site.pages["/a.pdf"] = "application/pdf", pdf("Total: 42 euros")
        self.assertIn("Total: 42 euros", self.open(f"{self.site.url}/a.pdf"))
        self.site.pages["/a.zip"] = "application/zip", b"PK\3\4" + bytes(100)
        self.assertIn("no text: application/zip", self.open(f"{self.site.url}/a.zip"))
        picture = b"\x89PNG\r\n\x1a\n" + bytes(50)
        self.site.pages["/a.png"] = "application/octet-stream", picture
        self.call(("open_url", {"url": f"{self.site.url}/a.png"}))
        self.agent()
        last = self.provider.request(1).json["messages"][-1]
        self.assertEqual(last["role"], "user")
        [shown] = [part for part in last["content"] if part["type"] == "image_url"]
        self.assertTrue(shown["image_url"]["url"].startswith("data:image/png;base64,"))

    def test_a_page_of_50_megabytes_is_cut(self):
        def endless(handler):
            handler.send_response(200)
            handler.send_header("Content-Type", "text/plain")
            handler.send_header("Content-Length", 50 << 20)
            handler.end_headers()
            for _ in range(50):
                handler.wfile.write(b"All work. " * ((1 << 20) // 10))

        self.site.pages["/"] = endless
        result = self.open(self.site.url)
        self.assertIn("All work.", result)
        self.assertLess(len(result), 60_000)
        self.assertLess(self.gateway.memory("VmHWM"), 400 << 10)

    def test_slow_documents_leave_others_a_place(self):
        # What is longer than a page is asked for again; each waits until all three were.
        def page(handler):
            if sum(path == handler.path for path, _ in self.site.seen) == 2:
                until(lambda: len(self.site.seen) == 6, "the others are asked for again")
            handler.answer(("image/png", b"\x89PNG\r\n\x1a\n" + bytes(2 << 20)))

        paths = [f"/{number}.png" for number in range(3)]
        self.site.pages |= dict.fromkeys(paths, page)
        self.call(*(("open_url", {"url": self.site.url + path}) for path in paths))
        self.provider.answer(shapes.chat("Done."))
        self.agent()
        for result in self.results(1):
            self.assertIn("A picture from", result)

    def test_redirects_that_never_end_and_servers_that_refuse(self):
        self.site.pages["/loop"] = lambda handler: handler.answer(
            ("text/plain", ""), 302, Location="/loop")
        self.assertIn("302", self.open(f"{self.site.url}/loop"))
        self.assertLess(len(self.site.seen), 10)
        self.assertIn("404", self.open(f"{self.site.url}/missing"))
        self.assertIn("http://", self.open("file:///etc/passwd"))

    def test_an_error_behind_tools_is_not_tried_again_by_the_sdk(self):
        client = self.connect(openai.OpenAI, max_retries=2)
        self.addCleanup(client.close)
        self.site.pages["/"] = "text/plain", "Ordered."
        self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.error(429))
        with self.assertRaises(openai.RateLimitError):
            client.chat.completions.create(
                model="gpt-4.1", messages=ASK, extra_headers={"Cortex-Mode": "true"})
        self.assertEqual(len(self.site.seen), 1)
        self.assertEqual(len(self.provider.requests), 2)

    def test_usage_is_that_of_all_rounds(self):
        self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.chat("Done."))
        self.assertEqual(self.agent().usage.total_tokens, 84)

    def test_where_there_is_no_agent(self):
        with self.assertRaises(openai.BadRequestError) as caught:
            self.client.embeddings.create(
                model="text-embedding-3-small", input="x", extra_headers={"Cortex-Mode": "true"})
        self.assertEqual(caught.exception.code, "cortex_mode")
        for name, value in {
                "n": 2, "functions": [ADD["function"]],
                "tools": [ADD, {"type": "custom", "custom": {"name": "shell"}}]}.items():
            with self.assertRaises(openai.BadRequestError) as caught:
                self.agent(**{name: value})
            self.assertEqual(caught.exception.param, name)


class Cache(AgentCase):
    options = (*AgentCase.options, "--tool-cache-ttl-seconds", "60")

    def test_results_are_used_again(self):
        self.site.pages["/"] = "text/plain", "Only once."
        for _ in range(2):
            self.assertIn("Only once.", self.open(self.site.url))
        self.assertEqual(len(self.site.seen), 1)

    def test_trouble_that_passes_is_not(self):
        address = f"{self.site.url}/busy"
        self.site.pages["/busy"] = lambda handler: handler.answer(("text/plain", "Busy."), 503)
        self.assertIn("Busy.", self.open(address))
        self.site.pages["/busy"] = "text/plain", "At your service."
        self.assertIn("At your service.", self.open(address))


class Budget(AgentCase):
    variables = {"RATE_LIMIT_PER_INTERVAL": "100"}

    def test_an_answer_ends_with_the_budget_of_its_user(self):
        for _ in range(3):
            self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.chat("That is all."))
        self.assertEqual(self.agent().choices[0].message.content, "That is all.")
        # 42 tokens for each round: the third passes the limit.
        choices = [request.json.get("tool_choice") for request in self.provider.requests]
        self.assertEqual(choices, [None, None, None, "none"])


class Room(AgentCase):
    def test_a_request_takes_its_room_until_it_is_answered(self):
        go = threading.Event()
        self.addCleanup(go.set)
        self.site.pages["/"] = lambda handler: go.wait() and handler.answer(("text/plain", "x"))
        self.call(("open_url", {"url": self.site.url}))
        wire = self.wire().post(
            "/v1/chat/completions", {"model": "gpt-4.1", "messages": ASK, "user": "x" * 10_000},
            cortex_mode="true")
        until(lambda: self.site.seen, "the page is asked for")
        held = "cortex_request_body_bytes"
        self.assertGreater(self.gateway.metrics()[held], 10_000)
        go.set()
        self.assertEqual(wire.answer()[0], 200)
        until(lambda: self.gateway.metrics()[held] == 0, "the room is given back")


class Limits(AgentCase):
    options = (*AgentCase.options, "--loop-budget", "3", "--loop-time", "4s")

    def test_the_last_round_has_to_answer(self):
        self.site.pages["/"] = "text/plain", "More."
        for _ in range(2):
            self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.chat("This is what I have."))
        self.assertEqual(self.agent().choices[0].message.content, "This is what I have.")
        self.assertEqual(self.provider.request(2).json.get("tool_choice"), "none")

    def test_a_tool_that_hangs_costs_no_more_than_the_time_there_is(self):
        gate = self.gate()
        self.site.pages["/"] = lambda handler: gate.wait()
        begin = time.monotonic()
        self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.chat("It does not answer."))
        self.assertEqual(self.agent().choices[0].message.content, "It does not answer.")
        self.assertLess(time.monotonic() - begin, 15)


class RealBrowsers(AgentCase):
    @classmethod
    def setUpClass(cls):
        cls.browsers = Browsers("--allow-private-networks")
        cls.addClassCleanup(cls.browsers.stop)
        cls.options = (*AgentCase.options, "--chrome-devtools-protocol-url", cls.browsers.url)
        super().setUpClass()

    def test_pages_with_scripts_are_read_in_a_browser(self):
        self.site.pages["/"] = "text/html", "<p id=p></p><script>p.textContent = 'is ' + 4 * 5</script>"
        self.assertIn("is 20", self.open(self.site.url))

    def test_sites_that_answer_browsers_only(self):
        def drop(handler):
            handler.close_connection = True

        def forbid(handler):
            handler.answer(("text/html", "Go away."), 403)

        for path, refuse in (("/drop", drop), ("/forbid", forbid)):
            def page(handler, refuse=refuse):
                known = "Chrome" in handler.headers["User-Agent"]
                return handler.answer(("text/html", "<p>Welcome.")) if known else refuse(handler)

            self.site.pages[path] = page
            result = self.open(self.site.url + path)
            self.assertIn("Welcome.", result)
            self.assertNotIn("status 403", result)

    def test_a_page_is_used(self):
        self.site.pages["/"] = "text/html", (
            "<h1>Opening hours</h1><p id=p></p><script>p.textContent = 'from ' + (4 + 5)</script>"
            "<button onclick=\"p.textContent = 'closed'\">Today</button>")
        self.call(("browse", {"action": "open", "url": self.site.url}))
        self.provider.answer(self.click("Today"))
        self.call(("browse", {"action": "screenshot"}))
        self.provider.answer(shapes.chat("It opens at nine, but not today."))
        self.assertEqual(self.agent().choices[0].message.content, "It opens at nine, but not today.")
        self.assertIn("from 9", self.results(1)[0])
        self.assertIn("closed", self.results(2)[1])
        last = self.provider.request(3).json["messages"][-1]
        self.assertIn("image_url", [part["type"] for part in last["content"]])


    @staticmethod
    def click(name):
        """A model that clicks what the last result says of it."""
        def script(request):
            text = request.json["messages"][-1]["content"]
            number = int(re.search(rf"{name}.*?#(\d+)|#(\d+).*?{name}", text)[1])
            return shapes.chat(None, tools=[
                ("browse", json.dumps({"action": "click", "number": number}))])(request)
        return script


class LostBrowsers(AgentCase):
    def setUp(self):
        super().setUp()
        self.browsers = Browsers("--allow-private-networks")
        self.addCleanup(self.browsers.stop)
        self.gateway = self.start("--chrome-devtools-protocol-url", self.browsers.url)
        self.client = self.connect(openai.OpenAI)
        self.addCleanup(self.client.close)

    def sessions(self):
        lines = get(f"http://127.0.0.1:{self.browsers.monitor}/metrics")[1].splitlines()
        return next(line for line in lines if line.startswith("chromium_sessions ")).split()[1]

    def test_a_client_that_leaves_takes_its_browser_along(self):
        gate = self.gate()
        self.site.pages["/"] = lambda handler: gate.wait()
        self.call(("browse", {"action": "open", "url": self.site.url}))
        wire = self.wire().post(
            "/v1/chat/completions", {"model": "gpt-4.1", "stream": True, "messages": ASK},
            cortex_mode="true", cortex_resumable="false")
        until(lambda: self.site.seen, "the page is asked for")
        self.assertEqual(float(self.sessions()), 1)
        wire.reset()
        until(lambda: float(self.sessions()) == 0, "the browser is gone")

    def test_browsers_that_die_are_done_without(self):
        def killing(request):
            self.browsers.kill()
            return shapes.chat(None, tools=[("browse", '{"action": "read"}')])(request)

        self.site.pages["/"] = "text/html", "<p>still here</p>"
        self.call(("browse", {"action": "open", "url": self.site.url}))
        self.provider.answer(killing)
        self.call(("open_url", {"url": self.site.url}))
        self.provider.answer(shapes.chat("Done."))
        self.assertEqual(self.agent().choices[0].message.content, "Done.")
        _, lost, page = self.results(3)
        self.assertIn("connection to the browser has ended", lost)
        self.assertNotIn(str(self.browsers.port), lost, "nobody has to know where browsers are")
        self.assertIn("still here", page)


class RemoteTools(AgentCase):
    """With the server of the protocol's own SDK."""

    @classmethod
    def setUpClass(cls):
        port = free_port()
        server = Process(*ToolServer.command(port))
        cls.addClassCleanup(server.stop)
        until(lambda: ToolServer.serves(server, port), "the server of tools serves")
        file = server.directory / "servers.json"
        file.write_text(json.dumps({"mcpServers": {"things": {
            "url": f"http://127.0.0.1:{port}/mcp", "headers": {"X-Key": "${THINGS_KEY}"}}}}))
        cls.options = (*AgentCase.options, "--mcp-servers", str(file))
        cls.variables = {"THINGS_KEY": "geheim"}
        super().setUpClass()

    def test_a_tool_is_offered_and_called(self):
        self.call(("things__add", {"a": 2, "b": 40}), ("things__broken", {}))
        self.provider.answer(shapes.chat("It is 42."))
        self.assertEqual(self.agent().choices[0].message.content, "It is 42.")
        self.assertLessEqual({"things__add", "things__broken", "things__steps"}, self.offered())
        sum, broken = self.results(1)
        self.assertIn("42", sum)
        self.assertIn("has failed", broken)

    def test_progress_reaches_who_waits_but_not_the_answer(self):
        self.call(("things__steps", {}))
        self.provider.answer(shapes.chat("Done."))
        wire = self.wire()
        wire.post("/v1/chat/completions", {"model": "gpt-4.1", "stream": True, "messages": ASK},
                  cortex_mode="true")
        text = wire.until(b"[DONE]").decode()
        self.assertRegex(text, r"(?m)^: .*things.*step 2")
        self.assertNotRegex(text, r"data: .*step 2")


class ToolServer:
    @staticmethod
    def command(port):
        import pathlib
        import sys
        return sys.executable, pathlib.Path(__file__).parent / "tool_server.py", port

    @staticmethod
    def serves(server, port):
        import socket
        server.check()
        socket.create_connection(("127.0.0.1", port), 1).close()
        return True


def pdf(text):
    """One page with a line of text."""
    content = f"BT /F1 24 Tf 72 700 Td ({text}) Tj ET".encode()
    objects = [
        b"<</Type/Catalog/Pages 2 0 R>>", b"<</Type/Pages/Kids[3 0 R]/Count 1>>",
        b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 612 792]/Contents 4 0 R"
        b"/Resources<</Font<</F1<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>>",
        b"<</Length %d>>stream\n%b\nendstream" % (len(content), content)]
    data, places = b"%PDF-1.4\n", []
    for number, value in enumerate(objects, 1):
        places.append(len(data))
        data += b"%d 0 obj\n%b\nendobj\n" % (number, value)
    table = b"".join(b"%010d 00000 n \n" % place for place in places)
    return data + b"xref\n0 5\n0000000000 65535 f \n%btrailer<</Size 5/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF" % (
        table, len(data))


if __name__ == "__main__":
    unittest.main()
