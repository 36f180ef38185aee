"""Reading, writing and listing values. The tests share one server, so each uses keys of its own."""

from concurrent.futures import ThreadPoolExecutor

from servers import Server, ServerTest
from testbed import size


class Values(ServerTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server("--max-value-bytes", "2KiB"))

    def expect(self, method, path, body=None, headers=None, status=200):
        response = self.server.request(method, path, body, headers)
        self.assertEqual(response.status, status, (method, path, headers, response.body))
        return response

    def test_a_value_round_trips_with_its_metadata(self):
        stored = self.expect("PUT", "/page/style", b"hello", {"Content-Type": "text/css"})
        self.assertEqual(stored.text, "OK")
        read = self.expect("GET", "/page/style")
        self.assertEqual(read.text, "hello")
        self.assertRegex(read.headers["Last-Modified"], " GMT$")
        expected = {"Content-Type": "text/css", "Content-Length": "5", "ETag": stored.headers["ETag"],
                    "Accept-Ranges": "bytes", "Last-Modified": read.headers["Last-Modified"]}
        for response in read, self.expect("HEAD", "/page/style"):
            self.assertEqual({name: response.headers[name] for name in expected}, expected)
        self.assertEqual(self.expect("DELETE", "/page/style").text, "OK")
        self.expect("DELETE", "/page/style", status=404)
        self.assertEqual(self.expect("GET", "/page/style", status=404).text, "Not Found")

    def test_the_signature_of_an_artifact_stays_with_its_value(self):
        server, path = self.server, "/v8/artifacts/abc"
        self.assertEqual(server.status("PUT", path, b"value", {"x-artifact-tag": "T3J5+/w="}), 200)
        self.assertEqual(server.status("COPY", path, headers={"Destination": f"{path}-copy"}), 201)
        self.assertEqual(server.status("PUT", path, b"other", {"x-artifact-tag": "x" * 601}), 400)
        for method, target in ("GET", path), ("HEAD", path), ("GET", f"{path}-copy"):
            self.assertEqual(server.request(method, target).headers["x-artifact-tag"], "T3J5+/w=")
        self.assertEqual(server.status("PUT", path, b"unsigned"), 200)
        self.assertIsNone(server.request("GET", path).headers["x-artifact-tag"])

    def test_unusual_keys_are_distinct(self):
        paths = ["/a", "/a/", "/a/b", "//a", "/a//b", "/a%20b", "/a+b", "/%5Bx%5D", "/%C3%BC", "/%2525", "/a%3Fb",
                 "/a%23b", "/.a", "/...", "/%0A", "/%01", "/%EF%BF%BD", "/a%2Fb%2F", "/healthz/", "/" + "a" * 1024,
                 "/A", "/~", "/a%5Cb", "/e%CC%81", "/%C3%A9"]
        for path in paths:
            self.expect("PUT", path, path)
        self.assertEqual([self.expect("GET", path).text for path in paths], paths)
        self.assertEqual(self.expect("GET", "/a%2Fb").text, "/a/b")

    def test_invalid_keys_are_rejected(self):
        for path in "/a/../b", "/%2e", "/a%00", "/%FF", "/.kvslocks/a", "/":
            self.expect("PUT", path, b"x", status=400)
        self.assertEqual(self.server.request("GET", "/").text, "missing key")

    def test_a_query_is_not_part_of_the_key(self):
        self.expect("PUT", "/query?v=1", b"x")
        self.assertEqual(self.expect("GET", "/query?v=2&%").body, b"x")
        self.assertEqual(self.server.keys("query"), ["query"])
        self.expect("DELETE", "/query?")
        self.assertEqual(self.server.keys("query"), [])

    def test_a_single_range_is_served(self):
        tag = self.expect("PUT", "/digits", b"0123456789").headers["ETag"]
        for ranges, condition, status, content_range, body in (
            ("2-4", {}, 206, "bytes 2-4/10", "234"), ("8-100", {}, 206, "bytes 8-9/10", "89"),
            ("-3", {}, 206, "bytes 7-9/10", "789"), ("7-", {}, 206, "bytes 7-9/10", "789"),
            ("0-1,4-5", {}, 200, None, "0123456789"), ("0-1", {"If-Range": tag}, 206, "bytes 0-1/10", "01"),
            ("0-1", {"If-Range": '"other"'}, 200, None, "0123456789"),
        ):
            response = self.expect("GET", "/digits", headers={"Range": f"bytes={ranges}"} | condition, status=status)
            self.assertEqual((response.headers["Content-Range"], response.text), (content_range, body))
        beyond = self.expect("GET", "/digits", headers={"Range": "bytes=10-"}, status=416)
        self.assertEqual(beyond.headers["Content-Range"], "bytes */10")
        self.expect("HEAD", "/digits", headers={"Range": "bytes=0-1"}, status=200)

    def test_an_empty_value_has_no_range(self):
        self.expect("PUT", "/empty", b"")
        self.assertEqual(self.expect("GET", "/empty").headers["Content-Length"], "0")
        self.expect("GET", "/empty", headers={"Range": "bytes=0-"}, status=416)

    def test_reads_are_conditional(self):
        tag = self.expect("PUT", "/read", b"x").headers["ETag"]
        modified, earlier = self.expect("GET", "/read").headers["Last-Modified"], "Sun, 06 Nov 1994 08:49:37 GMT"
        for header, statuses in {
            "If-None-Match": {tag: 304, f"W/{tag}": 304, "*": 304, '"other"': 200, "x": 400},
            "If-Match": {tag: 200, f'"other", {tag}': 200, '"other"': 412, f"W/{tag}": 412},
            "If-Modified-Since": {modified: 304, earlier: 200},
            "If-Unmodified-Since": {modified: 200, earlier: 412},
        }.items():
            for value, status in statuses.items():
                for method in "GET", "HEAD":
                    response = self.expect(method, "/read", headers={header: value}, status=status)
                    if status == 304:
                        self.assertEqual(response.headers["ETag"], tag)
        self.expect("GET", "/missing", headers={"If-Match": "*"}, status=412)

    def test_changes_are_conditional(self):
        for method in "PUT", "DELETE":
            self.expect(method, "/changed", headers={"If-Match": "*"}, status=412)
        first = self.expect("PUT", "/changed", b"1", {"If-None-Match": "*"}).headers["ETag"]
        self.expect("POST", "/changed", b"2", {"If-None-Match": "*"}, status=412)
        second = self.expect("PUT", "/changed", b"2", {"If-Match": first}).headers["ETag"]
        for method in "PUT", "DELETE":
            self.expect(method, "/changed", headers={"If-Match": first}, status=412)
        self.assertEqual(self.expect("GET", "/changed").text, "2")
        self.expect("DELETE", "/changed", headers={"If-Match": second})

    def test_no_increment_by_compare_and_swap_is_lost(self):
        def increment(_):
            status = 412
            while status == 412:
                read = self.expect("GET", "/counter")
                status = self.server.status("PUT", "/counter", str(int(read.text) + 1), {"If-Match": read.headers["ETag"]})
            return status

        self.expect("PUT", "/counter", "0")
        increments = size(40, 1000)
        with ThreadPoolExecutor(size(8, 32)) as pool:
            self.assertEqual(set(pool.map(increment, range(increments))), {200})
        self.assertEqual(self.expect("GET", "/counter").text, str(increments))

    def test_a_value_without_a_content_type_is_served_as_bytes(self):
        for sent, served in ((None, "application/octet-stream"), ("text/plain", "text/plain"),
                             ("application/x-www-form-urlencoded", "application/octet-stream")):
            self.expect("POST", "/typed", b"<!doctype html><p>", sent and {"Content-Type": sent})
            self.assertEqual(self.expect("HEAD", "/typed").headers["Content-Type"], served)

    def test_a_value_expires_after_its_ttl(self):
        for ttl, status in ("1", 200), ("3600", 200), ("0", 400), ("soon", 400):
            self.expect("PUT", f"/ttl/{ttl}", b"x", {"x-kvs-ttl": ttl}, status)
        self.assertIn(int(self.expect("HEAD", "/ttl/3600").headers["x-kvs-ttl"]), range(3500, 3601))
        self.server.wait_until(lambda: self.server.status("GET", "/ttl/1") == 404, "the value expires")
        # An expired key counts as missing.
        self.expect("PUT", "/ttl/1", b"y", {"If-None-Match": "*"})

    def test_oversized_values_are_rejected(self):
        # An iterator is sent in chunks, without a length.
        for framing in bytes, lambda value: iter([value]):
            self.expect("PUT", "/sized", framing(b"a" * 2048))
            self.expect("PUT", "/sized", framing(b"b" * 2049), status=413)
            self.assertEqual(self.expect("GET", "/sized").body, b"a" * 2048)

    def test_keys_are_listed_page_by_page(self):
        def page(query):
            response = self.expect("GET", f"/?{query}")
            self.assertEqual(response.headers["Content-Type"], "application/json")
            listing = response.json()
            return [entry["key"] for entry in listing["keys"]], listing["prefixes"], listing["next"]

        keys = ["list/1", "list/2", "list/b/3", "list/b/4", "lists"]
        tags = [self.expect("PUT", f"/{key}", key).headers["ETag"] for key in keys]
        self.assertEqual(page("prefix=list"), (keys, [], None))
        (entry,) = self.expect("GET", "/?prefix=lists").json()["keys"]
        self.assertEqual((entry["size"], entry["etag"]), (5, tags[-1]))
        first, _, after = page("prefix=list/&limit=2")
        self.assertEqual(first, keys[:2])
        self.assertEqual(page(f"prefix=list/&after={after}"), (keys[2:4], [], None))
        self.assertEqual(page("prefix=list/&delimiter=/"), (keys[:2], ["list/b/"], None))

    def test_unsupported_requests_are_told_what_is_allowed(self):
        self.assertEqual(self.expect("PATCH", "/key", b"x", status=405).headers["Allow"],
                         "GET, HEAD, POST, PUT, DELETE, OPTIONS, LOCK, UNLOCK, PROPFIND, MKCOL, COPY, MOVE")
        self.expect("PUT", "/healthz", b"x", status=405)
        self.assertEqual(self.expect("GET", "/healthz").text, "OK")
        unknown = self.expect("GET", "/?marker=a", headers={"Accept": "application/json"}, status=400)
        self.assertEqual(unknown.json()["error"], "unknown parameter; allowed are prefix, limit, after and delimiter")
