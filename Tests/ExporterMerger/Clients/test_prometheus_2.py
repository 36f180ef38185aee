"""Prometheus 2 stores the same series through the merger as from each source, and promtool accepts them."""

import subprocess
import unittest

from differential import assert_same_samples, assert_same_series, scrape_both_ways, start_colliding_sources
from expositions import CONTENT_TYPES
from http_client import get
from local_process import Process
from merger_processes import Merger, file_source, start_sources
from testbed import ROOT, SOAK, TIMEOUT, free_port

NATIVE_HISTOGRAMS = ["--enable-feature=native-histograms"]
AWKWARD = r"""# HELP awkward_value Values and \\ escapes.
# TYPE awkward_value gauge
awkward_value{v="nan",path="C:\\DIR",text="a \"b\"\nc é☃"} NaN
awkward_value{v="inf"} +Inf
awkward_value{v="minus"} -Inf
awkward_value{v="exp"} 1.5e-300
# HELP merger_labels Has the label already.
# TYPE merger_labels gauge
merger_labels{merger_url="own"} 1
"""
WITH_EXEMPLAR = """# HELP open_hits With exemplars.
# TYPE open_hits counter
open_hits_total{a="b"} 17.0 # {trace_id="KOO5S4vxi0o"} 0.67
# EOF
"""
# The fixture's first family, `native_seconds`, has native buckets for the path /x and classic ones for /y.
MIXED_HISTOGRAM = (ROOT / "Tests/ExporterMerger/ExpositionFormatsTests/Fixtures/native.pb").read_bytes()[:202]


def promtool(metrics):
    return subprocess.run(["promtool", "check", "metrics"], input=metrics, capture_output=True, text=True, timeout=TIMEOUT)


def replay(url):
    """Returns a script that repeats an exporter's first response, so that all scrapes get the same values."""
    responses = []

    def respond(request):
        if not responses:
            responses.append(get(url, {"Accept": request.headers["Accept"]}))
        return 200, {"Content-Type": responses[0].headers["Content-Type"]}, responses[0].body

    return respond


class CollidingSourcesTest(unittest.TestCase):
    def test_the_series_are_the_same_in_openmetrics(self):
        self.assertIn('"queue_depth"', assert_same_series(self, "prometheus"))

    def test_the_series_are_the_same_in_protobuf(self):
        self.assertIn("'buckets'", assert_same_series(self, "prometheus", NATIVE_HISTOGRAMS))

    def test_a_strict_parser_accepts_the_families(self):
        metrics = Merger(self, start_colliding_sources(self)).scrape()
        # These are not valid in the source either.
        result = promtool("".join(line for line in metrics.splitlines(keepends=True) if "odd_bounds" not in line))
        # 3 means style problems, such as missing help; 1 means that the text cannot be parsed.
        self.assertEqual(result.returncode, 3, result.stderr[-1000:])


class RealExportersTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        redis_port = free_port()
        cls.enterClassContext(Process("redis-server", "--port", redis_port)).wait_for_log("Ready to accept")
        cls.exporters = [cls.start_exporter("prometheus-node-exporter"), cls.start_exporter(
            "prometheus-redis-exporter", f"-redis.addr=redis://127.0.0.1:{redis_port}", "-connection-timeout=120s")]

    @classmethod
    def start_exporter(cls, *command):
        address = f"127.0.0.1:{free_port()}"
        exporter = cls.enterClassContext(Process(*command, f"--web.listen-address={address}"))
        exporter.wait_until(lambda: get(f"http://{address}/").status == 200, "the exporter listens")
        return f"http://{address}/metrics"

    def compare(self, options, *more_responses):
        """Checks that nothing is lost or complained about. Returns Prometheus, and the samples that it stored."""
        sources = start_sources(self, [
            *map(replay, self.exporters), (200, {"Content-Type": CONTENT_TYPES["text"]}, AWKWARD),
            (200, {"Content-Type": CONTENT_TYPES["openmetrics"]}, WITH_EXEMPLAR), *more_responses])
        prometheus, merger = scrape_both_ways(self, sources, "prometheus", options)
        # Some problems show only in a second scrape. Others may have timed out on a busy machine.
        (complete,) = prometheus.wait_until(lambda: prometheus.query(
            'timestamp(up{job="merged"}) and on() up{job="merged"} == 1 and on() min(exporter_merger_source_up) == 1'
            " and on() min(sum_over_time(up[1h])) >= 2"), "all targets are scraped twice, and the last scrape is complete")
        # Scraping adds five series.
        self.assertTrue(prometheus.query('scalar(count({job="merged"})) - 5 == scrape_samples_scraped{job="merged"}',
                                         time=complete["value"][1]), "every sample is a series of its own")
        samples = assert_same_samples(self, prometheus, more_than=500)
        for expected in ['"node_cpu_seconds_total"', r'"redis_up".* 1\b', '"exported_merger_url": "own"']:
            self.assertRegex(samples, expected)

        self.assertNotRegex(prometheus.output, "level=(warn|error)")
        warnings = [line for line in merger.output.splitlines() if '"warning"' in line]
        # Only a busy machine justifies a warning or a failed scrape.
        for line in warnings:
            self.assertRegex(line, '"timeout"|Scraper too slow|Too many concurrent scrapes')
        if SOAK:
            self.assertEqual(warnings, [])
            self.assertEqual(prometheus.query("min_over_time(up[1h]) == 0"), [])
        return prometheus, samples

    def test_the_series_and_exemplars_are_the_same_in_openmetrics(self):
        prometheus, _ = self.compare(["--enable-feature=exemplar-storage"])
        self.assertIn("KOO5S4vxi0o", str(prometheus.get(
            "query_exemplars", query='open_hits_total{job="merged"}', start=0, end=9e9)))

    def test_the_series_are_the_same_in_protobuf(self):
        _, samples = self.compare(NATIVE_HISTOGRAMS, (200, {"Content-Type": CONTENT_TYPES["protobuf"]}, MIXED_HISTOGRAM))
        self.assertRegex(samples, """"native_seconds".*"/x".*'count': '12', 'sum': '3.5'""")

    def test_merging_adds_no_problems_for_promtool(self):
        def problems(metrics):
            return set(promtool(metrics).stderr.splitlines())

        sources = [*self.exporters, file_source(self, AWKWARD), file_source(self, WITH_EXEMPLAR)]
        before = set().union(*(problems(get(url).text) for url in self.exporters))
        merged = Merger(self, sources).scrape()
        for url in sources:
            self.assertIn(f'source_up{{merger_url="{url}"}} 1\n', merged)
        self.assertIn(f'open_hits_total{{merger_url="{sources[-1]}",a="b"}} 17', merged)
        self.assertEqual(problems(merged) - before, set())
