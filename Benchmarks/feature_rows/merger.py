"""exporter-merger with one source, beside nginx as a proxy, which compresses that source without parsing it."""

import gzip
from collections.abc import Iterator

from feature_rows import Check, Endpoint, Request, Row, Setup
from measured import MeasuredProcess, free_port, wait_for_port
from web import Nginx

MEDIA_TYPES = {
    "text": "text/plain;version=0.0.4", "OpenMetrics": "application/openmetrics-text;version=1.0.0",
    "protobuf": "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited"}
# The source's format, the response's format, and whether the response is compressed. Prometheus asks for gzip.
CONVERSIONS = [
    ("text", "text", False), ("protobuf", "text", False),
    ("text", "text", True), ("text", "OpenMetrics", True), ("text", "protobuf", True), ("OpenMetrics", "OpenMetrics", True),
    ("protobuf", "text", True), ("protobuf", "protobuf", True), ("text.gz", "text", True)]


def counters(count: int) -> bytes:
    """Returns families of 50 series each, in the text format."""
    return "".join(
        f"# TYPE family_{number // 50}_total counter\n" * (number % 50 == 0)
        + f'family_{number // 50}_total{{code="{200 + number % 5}",path="/items/{number % 50}"}} {number * 7919 % 100_003}\n'
        for number in range(count)).encode()


def is_complete(format_name: str, is_compressed: bool, count: int) -> Check:
    """Checks the format and the number of series, because a scrape has status 200 even if its source fails."""
    def check(body: bytes) -> bool:
        body = gzip.decompress(body) if is_compressed else body
        found = "OpenMetrics" if body.endswith(b"# EOF\n") else "text" if b"# TYPE " in body else "protobuf"
        return found == format_name and body.count(b"/items/") == count
    return check


def scrape(path: str, format_name: str, is_compressed: bool, count: int) -> Request:
    headers = {"Accept": MEDIA_TYPES[format_name], "Accept-Encoding": "gzip" if is_compressed else "identity"}
    return Request("GET", path, headers=headers, check=is_complete(format_name, is_compressed, count))


def rows(setup: Setup) -> Iterator[Row]:
    start = setup.stack.enter_context
    locations = "".join(f'location = /{name} {{ default_type "{media}"; }} ' for name, media in MEDIA_TYPES.items())
    sources = start(Nginx(setup.directory, f"""root {setup.directory}; {locations}
        location = /text.gz {{ default_type "{MEDIA_TYPES['text']}"; add_header Content-Encoding gzip; }}"""))
    nginx = start(Nginx(setup.directory, "gzip on; gzip_types *; proxy_max_temp_file_size 0;", upstream=sources.port))
    proxy = Endpoint(nginx, nginx.url)

    def merger(source: str, *options: str) -> Endpoint:
        port = free_port()
        server = start(MeasuredProcess(setup.binaries / "exporter-merger", "--address", f"127.0.0.1:{port}",
                                       "--lameduck", "0s", "--url", f"{sources.url}/{source}", *options))
        wait_for_port(port, server.process)
        return Endpoint(server, f"http://127.0.0.1:{port}")

    mergers = {source: merger(source) for source in (*MEDIA_TYPES, "text.gz")}
    converter = merger("text", "--source-label", "")
    for count in 100, 20_000:
        (setup.directory / "text").write_bytes(text := counters(count))
        (setup.directory / "text.gz").write_bytes(gzip.compress(text))
        for name in "OpenMetrics", "protobuf":
            (setup.directory / name).write_bytes(converter.send(scrape("/metrics", name, False, count)))
        for source, result, is_compressed in CONVERSIONS:
            yield Row(f"{count:,} series, {source.replace('.gz', ' with gzip')} to {result}{' with gzip' * is_compressed}",
                      "nginx as a proxy", mergers[source].work(scrape("/metrics", result, is_compressed, count)),
                      proxy.work(scrape(f"/{source}", source.removesuffix(".gz"), is_compressed, count)))
