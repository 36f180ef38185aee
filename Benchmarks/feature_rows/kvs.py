"""http-kvs on a directory beside nginx's dav module, and on MinIO beside nginx as a proxy for the S3 API.

nginx neither syncs nor verifies a value. Its dav module ignores conditions, and its JSON index stands in
for both kinds of listing. For a lock, the peers write and delete a second key.
"""

import hashlib
import itertools
import os
from collections.abc import Iterator

from feature_rows import Endpoint, Request, Row, Setup, Work, contains, equals, repeats
from kvs_subjects import Servers, allow_anonymous
from large_store import BLOCK_BYTES, plant_values
from measured import MeasuredProcess
from web import Nginx

SIZES = {"1 KiB": 1 << 10, "8 MiB": 8 << 20}
WRITTEN = 200, 201, 204
DAV = "dav_methods PUT DELETE COPY MOVE; create_full_put_path on; autoindex on; autoindex_format json;"
BAZEL = "--build-cache-prefix", "bazel/"


def put(path: str, value: bytes, headers: dict[str, str] | None = None) -> Request:
    return Request("PUT", path, value, headers or {}, WRITTEN)


def get(path: str, value: bytes) -> Request:
    return Request("GET", path, check=equals(value))


def delete(path: str) -> Request:
    return Request("DELETE", path, status=(200, 204))


def propfind(directory: str, count: int) -> Request:
    return Request("PROPFIND", directory, headers={"Depth": "1"}, status=207, check=repeats(b"<D:getetag>", count))


class WebDAV(Endpoint):
    """The requests that differ between the servers, as http-kvs takes them."""

    def transfer(self, method: str, source: str, target: str) -> list[Request]:
        return [Request(method, source, headers={"Destination": self.url + target}, status=WRITTEN)]

    def listing(self, directory: str, count: int) -> Request:
        return Request("GET", f"/?prefix={directory[1:]}&limit=1000", check=repeats(b"entry-", count))

    def etag(self, path: str) -> str:
        with self.client.send("HEAD", self.prefix + path) as response:
            return response.headers["ETag"]

    def conditional_put(self, path: str, value: bytes) -> Work:
        condition = {"If-Match": self.etag(path)}

        def run(_: int) -> None:
            response = self.client.send("PUT", self.prefix + path, WRITTEN, value, condition)
            response.read()
            condition["If-Match"] = response.headers.get("ETag", condition["If-Match"])

        return Work(self.cpu, run)


class Files(WebDAV):
    def listing(self, directory: str, count: int) -> Request:
        return Request("GET", directory, check=repeats(b'"type":"file"', count))


class Bucket(WebDAV):
    def transfer(self, method: str, source: str, target: str) -> list[Request]:
        # S3 can report a failed copy with status 200.
        copy = Request("PUT", target, headers={"x-amz-copy-source": self.prefix + source}, check=contains(b"<CopyObjectResult"))
        return [copy, delete(source)] if method == "MOVE" else [copy]

    def listing(self, directory: str, count: int) -> Request:
        return Request("GET", f"/?list-type=2&prefix={directory[1:]}", check=repeats(b"<Key>", count))


def value_operations(server: WebDAV, value: bytes) -> Iterator[tuple[str, Work]]:
    digest = hashlib.sha256(value).hexdigest()
    key, blob = f"/values/{len(value)}", f"/bazel/cas/{digest}"
    yield "PUT", server.work(put(key, value))
    yield "GET", server.work(get(key, value))
    yield "HEAD", server.work(Request("HEAD", key))
    yield "GET of a range", server.work(
        Request("GET", key, headers={"Range": "bytes=512-1023"}, status=206, check=equals(value[512:1024])))
    yield "GET with If-None-Match", server.work(Request("GET", key, headers={"If-None-Match": server.etag(key)}, status=304))
    yield "PUT with If-Match", server.conditional_put(key, value)
    yield "COPY", server.work(*server.transfer("COPY", key, "/values/copy"))
    source = put("/sources/{n}", value)
    yield "MOVE", server.work(*server.transfer("MOVE", source.path, "/values/moved"), prepare=[source])
    yield "DELETE", server.work(delete(source.path), prepare=[source])
    yield "PUT of a Bazel blob", server.work(put(blob, value))
    yield "GET of a Bazel blob", server.work(get(blob, value))


def action_operations(server: WebDAV, count: int) -> Iterator[tuple[str, Work]]:
    def field(number: int, content: bytes) -> bytes:
        """Encodes a protobuf field of up to 127 bytes."""
        return bytes([number << 3 | 2, len(content)]) + content

    result = b""
    for number in range(count):
        output = b"output %d" % number
        digest = hashlib.sha256(output).hexdigest()
        server.send(put(f"/bazel/cas/{digest}", output))
        # ActionResult.output_files, each with a path and a Digest of hash and size.
        result += field(2, field(1, output) + field(2, field(1, digest.encode()) + bytes([2 << 3, len(output)])))
    key = f"/bazel/ac/{hashlib.sha256(result).hexdigest()}"
    yield "PUT", server.work(put(key, result))
    yield "GET", server.work(get(key, result))


def operations(server: WebDAV, is_ours: bool, keys: int) -> Iterator[tuple[str, Work]]:
    for size, length in SIZES.items():
        for name, work in value_operations(server, os.urandom(length)):
            yield f"{name}, {size}", work
    for count in 1, 50:
        for name, work in action_operations(server, count):
            yield f"{name} of a Bazel action with {count} output{'s' * (count > 1)}", work
    yield "GET of a missing key", server.work(Request("GET", "/values/missing", status=404))

    state, holder = os.urandom(1024), b'{"ID":"1"}'
    lock, unlock = ((Request("LOCK", "/state", holder), Request("UNLOCK", "/state", holder)) if is_ours else
                    (put("/state.lock", holder, {"If-None-Match": "*"}), delete("/state.lock")))
    yield "LOCK and UNLOCK", server.work(lock, unlock)
    server.send(lock)
    yield "PUT under a lock, 1 KiB", server.work(put("/state?ID=1" if is_ours else "/state", state))
    server.send(unlock)

    for count in 10, keys:
        directory = f"/listed-{count}/"
        for number in range(count):
            server.send(put(f"{directory}entry-{number}", b"x"))
        listing = server.listing(directory, count)
        yield f"JSON listing of {count:,} keys", server.work(listing)
        yield f"PROPFIND of {count:,} keys", server.work(propfind(directory, count) if is_ours else listing)
    # This row is last, because a key that expires makes the listings of a bucket more expensive.
    yield "PUT with an expiry, 1 KiB", server.work(put("/values/expiring", state, {"x-kvs-ttl": "3600"}))


def compare(store: str, peer: str, ours: WebDAV, theirs: WebDAV, keys: int) -> Iterator[Row]:
    for (name, our_work), (_, their_work) in zip(operations(ours, True, keys), operations(theirs, False, keys), strict=True):
        yield Row(f"{store}: {name}", peer, our_work, their_work)


def rows(setup: Setup) -> Iterator[Row]:
    servers, start = Servers(setup.binaries, setup.directory), setup.stack.enter_context

    def ours(server: MeasuredProcess, url: str) -> WebDAV:
        return WebDAV(start(server), url)

    full = setup.directory / "full"
    nginx = start(Nginx(setup.directory, f"root {setup.directory}/files; {DAV} location /cas/ {{ root {full}/values; }}"))
    files = Files(nginx, nginx.url)
    yield from compare("Directory", "nginx", ours(*servers.server(setup.directory / "values", *BAZEL)), files, setup.keys)

    count = 10 * setup.keys
    plant_values(full, count)
    limited, title = ours(*servers.server(full, "--max-store-bytes", count * BLOCK_BYTES)), f"Full directory of {count:,} keys"
    yield Row(f"{title}: PROPFIND", "nginx", limited.work(propfind("/cas/", count)), files.work(files.listing("/cas/", count)))
    unused = itertools.count()

    def create(server: WebDAV) -> Work:
        return Work(server.cpu, lambda _: server.send(put("/new/{n}", b"x"), next(unused)))

    yield Row(f"{title}: PUT of a new key", "nginx", create(limited), create(files))

    minio, port = servers.minio("peer")
    server = ours(*servers.on_s3(start(minio), port, *BAZEL))
    # The peer has its own bucket, so that the two do not overwrite each other's keys.
    bucket = f"http://127.0.0.1:{port}/peer"
    allow_anonymous(bucket, "s3:*", "peer*")
    proxy = start(Nginx(setup.directory, "proxy_buffering off; proxy_request_buffering off;", upstream=port))
    yield from compare("MinIO", "nginx as a proxy", server, Bucket(proxy, proxy.url, "/peer"), setup.keys)
