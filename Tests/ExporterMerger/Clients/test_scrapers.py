"""What scrapers get in each format, and what slow or disconnecting ones cost."""

import gzip
import threading
import unittest

from prometheus_client import parser as text_parser
from prometheus_client.openmetrics import parser as openmetrics_parser

from expositions import CONTENT_TYPES, message
from http_client import RawConnection, get, request
from merger_processes import SCRAPE_TIMEOUT, Merger, file_source, hang, start_source
from testbed import TIMEOUT

# The number of scrapes that the merger serves at a time.
SLOTS = 4


class ResponsesTest(unittest.TestCase):
    def setUp(self):
        self.source = file_source(self, '# TYPE hits_total counter\nhits_total 3\n{"odd.name","odd.label"="y"} 4\n')
        self.merger = Merger(self, [self.source], "--lameduck", "0")

    def negotiate(self, content_type):
        response = get(self.merger.url, {"Accept": content_type})
        self.assertEqual(response.headers["Content-Type"], content_type)
        return response

    def test_the_response_has_the_requested_format(self):
        for format, parser in ("text", text_parser), ("openmetrics", openmetrics_parser):
            families = parser.text_string_to_metric_families(self.negotiate(f"{CONTENT_TYPES[format]}; charset=utf-8").text)
            self.assertCountEqual([sample.name for family in families for sample in family.samples
                                   if sample.labels.get("merger_url") == self.source and "merger" not in sample.name],
                                  ["hits_total", "odd_name"])
        protobuf = self.negotiate(CONTENT_TYPES["protobuf"]).body
        for name in "hits_total", "odd_name":
            self.assertEqual(protobuf.count(message((1, name))), 1, name)
        self.assertIn(message((1, "merger_url"), (2, self.source)), protobuf)

    def test_names_are_escaped_as_requested(self):
        label = f'merger_url="{self.source}"'
        for scheme, series in {
            "allow-utf-8": f'{{"odd.name",{label},"odd.label"="y"}}', "underscores": f'odd_name{{{label},odd_label="y"}}',
            "dots": f'odd_dot_name{{{label},odd_dot_label="y"}}', "values": f'U__odd_2e_name{{{label},U__odd_2e_label="y"}}',
        }.items():
            self.assertIn(f"{series} 4\n", self.negotiate(f"text/plain; version=1.0.0; charset=utf-8; escaping={scheme}").text)

    def test_the_response_is_compressed_if_the_scraper_accepts_gzip(self):
        for accepted, encoding, decode in ("gzip", "gzip", gzip.decompress), ("gzip;q=0", None, bytes):
            response = get(self.merger.url, {"Accept-Encoding": accepted})
            self.assertEqual(response.headers["Content-Encoding"], encoding)
            self.assertIn(b"hits_total{", decode(response.body))

    def test_other_requests_get_no_metrics(self):
        self.assertEqual(get(f"{self.merger.origin}/nothing").status, 404)
        self.assertEqual(request("POST", self.merger.url).status, 405)
        with RawConnection(self.merger.port) as scraper:
            scraper.send("HEAD /metrics HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
            self.assertEqual((scraper.read_head().status, scraper.read_to_end()), (200, b""))

    def test_the_merger_exits_cleanly_after_sigterm(self):
        self.merger.scrape()
        self.assertEqual(self.merger.terminate(), 0)


class SlotsTest(unittest.TestCase):
    def send_scrape(self, merger, header):
        scraper = self.enterContext(RawConnection(merger.port))
        scraper.send(f"GET /metrics HTTP/1.1\r\nHost: a\r\n{header}\r\n\r\n")
        return scraper

    def occupy_slot(self, merger, timeout):
        """Starts a scrape that reads only the head of its response, as soon as one is admitted."""
        def admitted():
            scraper = self.send_scrape(merger, f"{SCRAPE_TIMEOUT}: {timeout}")
            return scraper.read_head().status == 200 and scraper

        return merger.wait_until(admitted, "the merger admits a scrape")

    def test_scrapers_that_disconnect_release_their_slots_and_are_no_failure_of_the_source(self):
        arrived = threading.Semaphore(0)

        def respond(request):
            if request.headers["Accept"] == "text/plain;hang=1":
                arrived.release()
                return hang(request)
            return 200, {}, b"a 1\n"

        merger = Merger(self, [start_source(self, respond)])
        for _ in range(SLOTS):
            with self.send_scrape(merger, "Accept: text/plain;hang=1"):
                self.assertTrue(arrived.acquire(timeout=TIMEOUT))
        merger.wait_until(lambda: "\na{" in get(merger.url).text, "a further scrape is served")
        errors = [line.split()[-1] for line in merger.scrape().splitlines() if 'reason="' in line]
        self.assertEqual(set(errors), {"0"})

    def test_a_slow_reader_holds_its_slot_only_until_its_timeout(self):
        # A long source label turns a small file into a 20 MB response, more than sockets buffer.
        source = file_source(self, "".join(f'a{{n="{number}"}} 1\n' for number in range(2000)))
        merger = Merger(self, [source], "--source-label", "l" * 10_000)
        readers = [self.occupy_slot(merger, 3600) for _ in range(SLOTS)]
        self.assertEqual(get(merger.url).status, 503)
        self.assertEqual(get(f"{merger.origin}/healthz").text, "OK\n")

        # The last slot goes to a reader with a short timeout. If the machine stalls, that timeout
        # hits the source and the response is small; a reader with a longer one then takes over.
        readers[-1].close()
        for attempt, timeout in enumerate([1, 10, 60]):
            self.occupy_slot(merger, timeout)
            merger.wait_until(lambda attempt=attempt: "Scraper too slow" in merger.output
                              or merger.output.count("Scrape failed") > attempt, "the reader or the source times out")
            if "Scraper too slow" in merger.output:
                break
        self.assertIn("Scraper too slow", merger.output)
        self.occupy_slot(merger, 3600)
