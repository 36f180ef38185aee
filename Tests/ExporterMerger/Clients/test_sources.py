"""Sources of each kind, and sources that are broken, slow or large."""

import gzip
import http.client
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from prometheus_client.parser import text_string_to_metric_families

from fault_proxy import FaultProxy
from http_client import get
from merger_processes import SCRAPE_TIMEOUT, Merger, file_source, hang, start_sources
from testbed import SOAK, free_port, size

GOOD = "# TYPE good gauge\ngood 1\n"


def drip(request):
    """Sends a body that never ends."""
    request.wfile.write(b"HTTP/1.1 200 OK\r\ncontent-length: 9999999\r\n\r\ngood 1\n")
    while True:
        time.sleep(0.05)
        request.wfile.write(b"# still here\n")


class SourcesTest(unittest.TestCase):
    def test_a_merger_on_a_unix_socket_is_a_source(self):
        source, path = file_source(self, GOOD), self.enterContext(tempfile.TemporaryDirectory()) + "/socket"
        self.enterContext(FaultProxy(Merger(self, [source]).port, listen=path))
        self.assertIn(f'good{{merger_url="unix:{path}:/metrics",exported_merger_url="{source}"}} 1\n',
                      Merger(self, [f"unix:{path}"]).scrape())

    def test_a_gzip_response_is_decompressed(self):
        text = "".join(f'a{{n="{number}"}} 1\n' for number in range(5000))
        (url,) = start_sources(self, [(200, {"Content-Encoding": "gzip"}, gzip.compress(text.encode()))])
        metrics = Merger(self, [url]).scrape()
        self.assertIn(f'\na{{merger_url="{url}",n="4999"}} 1\n', metrics)
        self.assertIn(f'scrape_samples{{merger_url="{url}"}} 5000\n', metrics)

    def test_a_broken_source_is_reported_with_its_reason_and_spares_the_others(self):
        def no_http(request):
            request.wfile.write(b"no HTTP at all\r\n\r\n")

        reasons, responses = zip(
            ("connection", (200, {"Content-Length": 500_000}, GOOD)),
            ("connection", no_http),
            ("connection", lambda _: None),
            ("status", (500, {}, GOOD)),
            ("syntax", (200, {"Content-Type": "text/html"}, "<html><body>a page</body></html>")),
            ("syntax", (200, {"Content-Type": "application/openmetrics-text"}, GOOD)),
            ("syntax", (200, {"Content-Type": "application/vnd.google.protobuf"}, GOOD)),
            ("too_large", (200, {"Content-Encoding": "gzip"}, gzip.compress(bytes(20_000_000)))),
            ("too_large", (200, {"Content-Length": 999_999_999_999}, "")),
            ("encoding", (200, {"Content-Encoding": "gzip"}, GOOD)),
            ("encoding", (200, {"Content-Encoding": "br"}, GOOD)), strict=True)
        broken = dict(zip(start_sources(self, responses), reasons, strict=True)) | {
            f"http://127.0.0.1:{free_port()}/metrics": "connection", "unix:/nonexistent:/metrics": "connection",
            "file:/nonexistent": "file", file_source(self, "a 1\nbytes 12"): "syntax"}
        first, last = start_sources(self, [(200, {}, GOOD), (200, {}, "good 1\n")])
        merger = Merger(self, [first, *broken, last], "--max-body-bytes", "1000000")
        metrics = merger.scrape()
        for url, reason in broken.items():
            self.assertIn(f'source_up{{merger_url="{url}"}} 0\n', metrics)
            self.assertIn(f'scrape_errors_total{{merger_url="{url}",reason="{reason}"}} 1\n', metrics)
        for url in first, last:
            self.assertIn(f'source_up{{merger_url="{url}"}} 1\n', metrics)
        (good,) = [family for family in text_string_to_metric_families(metrics) if family.name == "good"]
        self.assertEqual([(sample.labels["merger_url"], sample.value) for sample in good.samples], [(first, 1), (last, 1)])
        merger.wait_for_log("line 1: expected the name")

    def test_a_file_may_begin_with_a_byte_order_mark_and_openmetrics_needs_no_final_line_end(self):
        urls = [file_source(self, text) for text in ("\ufeff" + GOOD, "\ufeff" + GOOD + "# EOF", "")]
        metrics = Merger(self, urls).scrape()
        for url in urls:
            self.assertIn(f'source_up{{merger_url="{url}"}} 1\n', metrics)

    def test_hanging_sources_do_not_delay_others_on_their_host(self):
        urls = start_sources(self, [hang] * 20 + [drip] + [(200, {}, GOOD)] * 5)
        hanging, good = urls[:21], urls[21:]
        merger = Merger(self, urls)

        def scrape(timeout):
            try:
                return get(merger.url, {SCRAPE_TIMEOUT: timeout}).text
            except (OSError, http.client.HTTPException):
                return ""

        # On a stalled machine the timeout also hits good sources or the response, which is correct; the scrapes
        # are then repeated with a longer one. A source that waited for a hanging one never passes.
        scrapes = 0
        with ThreadPoolExecutor(2) as pool:
            for timeout in "2", "10", "60":
                texts = list(pool.map(scrape, [timeout] * 2))
                scrapes += 2
                if all(text.count("\ngood{") >= len(good) for text in texts):
                    break
        for url in urls:
            for text in texts:
                self.assertIn(f'source_up{{merger_url="{url}"}} {int(url in good)}\n', text)
                self.assertEqual(f'good{{merger_url="{url}"}} 1\n' in text, url in good, url)
            always_timed_out = f'errors_total{{merger_url="{url}",reason="timeout"}} {scrapes}\n' in "".join(texts)
            self.assertEqual(always_timed_out, url in hanging, url)

    def test_many_series_that_differ_only_after_an_escape_do_not_hold_up_other_sources(self):
        count = size(5000, 300_000)
        escaped = "".join(f'a{{b="\\n{number}"}} 1\n' for number in range(count))
        urls = start_sources(self, [(200, {}, escaped), (200, {}, GOOD)])
        merger = Merger(self, urls)
        started = time.monotonic()
        metrics = merger.scrape({SCRAPE_TIMEOUT: "5" if SOAK else "3600"})
        if SOAK:
            # The first source may miss the timeout, but must not hold up the response.
            self.assertLess(time.monotonic() - started, 15)
        else:
            self.assertIn(f'b="\\n{count - 1}"}} 1\n', metrics)
        self.assertIn(f'good{{merger_url="{urls[1]}"}} 1\n', metrics)
        self.assertEqual(get(f"{merger.origin}/healthz").text, "OK\n")
