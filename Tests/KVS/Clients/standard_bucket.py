"""A stand-in for Amazon S3, which cannot run here: one bucket in memory that checks every precondition.

No S3 server of the tests can do without http-kvs's locks. This one follows Amazon's documentation of conditional
requests and checksums. It verifies no signature.
"""

import base64
import dataclasses
import email.utils
import hashlib
import http.server
import re
import threading
import time
import urllib.parse
import uuid
import zlib

from testbed import free_port


def crc32(body):
    return base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()


def error(status, code):
    return status, {}, f"<Error><Code>{code}</Code></Error>".encode()


@dataclasses.dataclass
class Object:
    body: bytes
    headers: dict


class StandardBucket(http.server.ThreadingHTTPServer):
    """`objects` has each Object by its name.

    With `throttles`, a name can change only once per second. Without `checks_changes`, only reads have preconditions.
    `refuse` gets the method, name, query and headers of each request, and may return an `error` in place of its response.
    """

    bucket = "bucket"

    def __init__(self, throttles=False, checks_changes=True):
        super().__init__(("127.0.0.1", free_port()), Handler)
        self.port, self.throttles, self.mutex = self.server_port, throttles, threading.Lock()
        self.checks_changes, self.refuse = checks_changes, lambda *_: None
        self.objects, self.uploads, self.changed = {}, {}, {}
        self.environment = {"S3_ENDPOINT_URL": f"http://127.0.0.1:{self.port}", "AWS_REGION": "us-east-1",
                            "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """The client closes the connections that it has given up."""

    def respond(self, method, name, query, headers, body):
        if refusal := self.refuse(method, name, query, headers):
            return refusal
        if not name:
            return self.list(query)
        if method in ("GET", "HEAD"):
            return self.read(name, headers)
        metadata = {key: value for key, value in headers.items() if key.startswith(("x-amz-meta-", "content-type"))}
        if "uploads" in query:
            self.uploads[upload := uuid.uuid4().hex] = metadata, headers.get("x-amz-checksum-type"), {}
            return 200, {}, f"<Result><UploadId>{upload}</UploadId></Result>".encode()
        if "uploadId" in query:
            return self.continue_upload(method, name, query, headers, body)
        if refusal := self.refusal(name, headers):
            return refusal
        if method == "DELETE":
            self.objects.pop(name, None)
            return 204, {}, b""
        return 200, {"etag": self.store(name, body, metadata, hashlib.md5(body).hexdigest())}, b""

    def refusal(self, name, headers):
        if self.throttles:
            if time.monotonic() < self.changed.get(name, -1) + 1:
                return error(429, "SlowDown")
            self.changed[name] = time.monotonic()
        if not self.checks_changes:
            return None
        current = self.objects.get(name)
        if "if-match" in headers and not current:
            return error(404, "NoSuchKey")
        if current and ("if-none-match" in headers or headers.get("if-match") not in (None, current.headers["etag"])):
            return error(412, "PreconditionFailed")

    def store(self, name, body, metadata, etag):
        self.objects[name] = Object(body, metadata | {"etag": f'"{etag}"', "last-modified": email.utils.formatdate(usegmt=True)})
        return f'"{etag}"'

    def continue_upload(self, method, name, query, headers, body):
        if query["uploadId"] not in self.uploads:
            return error(404, "NoSuchUpload")
        metadata, checksum_type, parts = self.uploads[query["uploadId"]]
        if method == "PUT":
            parts[int(query["partNumber"])] = body
            return 200, {"etag": f'"{hashlib.md5(body).hexdigest()}"'}, b""
        if method == "POST" and (refusal := self.refusal(name, headers)):
            return refusal
        del self.uploads[query["uploadId"]]
        if method == "DELETE":
            return 204, {}, b""
        bodies = [parts[number] for number in sorted(parts)]
        if checksum_type:
            metadata |= {"x-amz-checksum-type": checksum_type, "x-amz-checksum-crc32": crc32(b"".join(bodies))}
        digest = hashlib.md5(b"".join(hashlib.md5(part).digest() for part in bodies)).hexdigest()
        etag = self.store(name, b"".join(bodies), metadata, f"{digest}-{len(bodies)}")
        return 200, {}, f"<Result><ETag>{etag}</ETag></Result>".encode()

    def read(self, name, headers):
        if not (found := self.objects.get(name)):
            return error(404, "NoSuchKey")
        if headers.get("if-match") not in (None, found.headers["etag"]):
            return error(412, "PreconditionFailed")
        plain = {key: value for key, value in found.headers.items() if not key.startswith("x-amz-checksum-")}
        if not (bounds := re.fullmatch(r"bytes=(\d+)-(\d*)", headers.get("range", ""))):
            return 200, found.headers if "x-amz-checksum-mode" in headers else plain, found.body
        first, size = int(bounds[1]), len(found.body)
        last = min(int(bounds[2] or size), size - 1)
        return 206, plain | {"content-range": f"bytes {first}-{last}/{size}"}, found.body[first:last + 1]

    def list(self, query):
        prefix, delimiter, limit = query.get("prefix", ""), query.get("delimiter"), int(query["max-keys"])
        after, entries = query.get("continuation-token", query.get("start-after", "")), {}
        for name in sorted(name for name in self.objects if name.startswith(prefix)):
            found = self.objects[name]
            if delimiter and (end := name.find(delimiter, len(prefix))) >= 0:
                name = name[:end + len(delimiter)]
                entry = f"<CommonPrefixes><Prefix>{urllib.parse.quote(name)}</Prefix></CommonPrefixes>"
            else:
                entry = (f"<Contents><Key>{urllib.parse.quote(name)}</Key><Size>{len(found.body)}</Size>"
                         f"<ETag>{found.headers['etag']}</ETag><LastModified>2026-01-01T00:00:00.000Z</LastModified></Contents>")
            if name > after:
                entries[name] = entry
        page = list(entries)[:limit]
        more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{page[-1]}</NextContinuationToken>" \
            if len(entries) > limit else "<IsTruncated>false</IsTruncated>"
        content = "".join(entries[name] for name in page)
        return 200, {}, f"<ListBucketResult><EncodingType>url</EncodingType>{more}{content}</ListBucketResult>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def handle_request(self):
        path, _, query = self.path.partition("?")
        name = urllib.parse.unquote(path).removeprefix(f"/{self.server.bucket}")[1:]
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        with self.server.mutex:
            status, headers, content = self.server.respond(
                self.command, name, dict(urllib.parse.parse_qsl(query, keep_blank_values=True)),
                {key.lower(): value for key, value in self.headers.items()}, body)
        self.send_response_only(status)
        for header in (headers | {"content-length": len(content)}).items():
            self.send_header(*header)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = handle_request
