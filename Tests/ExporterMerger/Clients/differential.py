"""One Prometheus scrapes each source directly and through the merger; the stored series must be equal."""

import functools
import json
import urllib.parse

import prometheus_client
from prometheus_client.core import GaugeHistogramMetricFamily, SummaryMetricFamily

import expositions
import testbed
from merger_processes import Merger, Prometheus, start_source

ADDED_BY_SCRAPING = "up|scrape_.*|exporter_merger_.*|hippocampus_build_info"


def start_client_library(test):
    """Serves every type of prometheus_client, which negotiates format and escaping. Returns the URL."""
    registry = prometheus_client.CollectorRegistry()
    prometheus_client.Gauge("queue.depth", "A dotted name.", ["queue.name"], registry=registry).labels("a").set(7)
    prometheus_client.Counter("jobs.done", "With an exemplar.", registry=registry).inc(2, {"trace_id": "a"})
    prometheus_client.Histogram("job_seconds", "Large bounds.", buckets=[1, 2.5e6], registry=registry).observe(2)
    prometheus_client.Summary("wait", "With a unit.", unit="seconds", registry=registry).observe(2)
    prometheus_client.Info("build", "An info.", registry=registry).info({"version": "1"})
    prometheus_client.Enum("phase", "A state set.", states=["on", "off"], registry=registry)

    class Collector:
        def collect(self):
            yield GaugeHistogramMetricFamily("backlog", "Sizes.", buckets=[("1.0", 1), ("+Inf", 2)], gsum_value=3)
            summary = SummaryMetricFamily("pause_seconds", "No sum.")
            summary.add_sample("pause_seconds", {"quantile": "1.0"}, 2)
            yield summary

    registry.register(Collector())
    server, _ = prometheus_client.start_http_server(testbed.free_port(), "127.0.0.1", registry)
    test.addCleanup(server.server_close)
    test.addCleanup(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}/metrics"


def start_colliding_sources(test, gauge_histograms=True):
    """Serves `expositions.bodies`, with the features that the scraper asks for. Returns the URLs."""
    bodies = functools.cache(expositions.bodies)

    def respond(request):
        _, side, format = request.path.split("/")
        accept = request.headers["Accept"]
        body = bodies("protobuf" in accept, "allow-utf-8" in accept, gauge_histograms)[side, format]
        return 200, {"Content-Type": expositions.CONTENT_TYPES[format]}, body

    base = start_source(test, respond)
    return [f"{base}/{side}/{format}" for side in ["first", "second"] for format in expositions.CONTENT_TYPES]


def stored_samples(prometheus, job):
    """Returns each series of a job with its values, and its timestamps where the source set them."""
    samples = set()
    for series in prometheus.query(f'{{job="{job}",__name__!~"{ADDED_BY_SCRAPING}"}}[1h]'):
        labels = {name: value for name, value in series["metric"].items() if name not in ("job", "instance")}
        text = json.dumps(labels, sort_keys=True)
        for time, value in series.get("values", []) + series.get("histograms", []):
            samples.add(f"{text} {value}" + (f" @{time}" if "timed" in labels else ""))
    return samples


def scrape_both_ways(test, sources, program, options=(), settings=None):
    """Returns a Prometheus and a merger, once the jobs `direct` and `merged` have both scraped every source.

    `settings` are added to both scrape configurations.
    """
    merger = Merger(test, sources)
    targets = [{"targets": [url.netloc], "labels": {"__metrics_path__": url.path, "merger_url": url.geturl()}}
               for url in map(urllib.parse.urlsplit, sources)]
    prometheus = Prometheus(test, program, options, [
        {"job_name": "direct", "static_configs": targets, **(settings or {})},
        {"job_name": "merged", "static_configs": [{"targets": [f"127.0.0.1:{merger.port}"]}], **(settings or {})}])

    # On a busy machine some scrapes time out. The sources do not change, so any successful one will do.
    scraped = 'max_over_time({__name__=~"exporter_merger_source_up|up",merger_url!=""}[1h]) == 1'
    try:
        prometheus.wait_until(lambda: len(prometheus.query(scraped)) == 2 * len(sources), "all sources are scraped")
    except AssertionError as error:
        errors = [target["lastError"] for target in prometheus.get("targets")["activeTargets"]]
        test.fail(f"{error}\n{errors}\n{merger.output[-2000:]}")
    return prometheus, merger


def assert_same_samples(test, prometheus, more_than):
    """Compares what the two jobs have stored, and returns it."""
    direct, merged = stored_samples(prometheus, "direct"), stored_samples(prometheus, "merged")
    lost, added = sorted(direct - merged), sorted(merged - direct)
    test.assertFalse(bool(lost or added), "\n".join(
        [f"of {len(direct)} samples, {len(lost)} are lost and {len(added)} added"]
        + [f"- {sample}" for sample in lost[:20]] + [f"+ {sample}" for sample in added[:20]]))
    test.assertGreater(len(direct), more_than)
    return "\n".join(direct)


def assert_same_series(test, program, options=(), settings=None):
    """Compares the stored series of colliding sources and of a client library, and returns them."""
    # Prometheus 2.42 stores a classic gauge histogram from protobuf without suffixes, which loses its
    # sum. The merger does not reproduce that.
    sources = start_colliding_sources(test, gauge_histograms=program != "prometheus") + [start_client_library(test)]
    prometheus, _ = scrape_both_ways(test, sources, program, options, settings)
    return assert_same_samples(test, prometheus, more_than=4000)
