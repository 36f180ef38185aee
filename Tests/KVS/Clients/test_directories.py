"""Keys as files in directories: WebDAV and the HTML index."""

import re
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

from servers import ServerTest, basic


def find(server, path, depth, token="owner"):
    """Returns the size of each file, and None for each directory, of a PROPFIND by path."""
    response = server.request("PROPFIND", path, b'<propfind xmlns="DAV:"><allprop/></propfind>',
                              basic(token) | {"Depth": depth})
    if response.status != 207:
        return response.status
    return {urllib.parse.unquote(entry.findtext("{DAV:}href")): entry.findtext(".//{DAV:}getcontentlength")
            for entry in ElementTree.fromstring(response.body)}


class Directories(ServerTest):
    def start_with_files(self, *options):
        server = self.start_with_tokens("--store", "memory:", *options)
        for key in ("team/a", "team/<ü> & %", "team/sub/b", "other"):
            self.assertEqual(server.status("PUT", "/" + urllib.parse.quote(key), b"abc", basic("owner")), 200)
        return server

    def test_propfind_shows_files_and_directories(self):
        server = self.start_with_files()
        server.request("LOCK", "/other", b'{"ID": "1"}', basic("owner"))
        team = {"/team/": None, "/team/a": "3", "/team/<ü> & %": "3", "/team/sub/": None}
        for path, depth, expected in (
            ("/", "1", {"/": None, "/other": "3", "/team/": None}), ("/team/", "1", team), ("/team", "1", team),
            ("/team", "0", {"/team/": None}), ("/team/a", "1", {"/team/a": "3"}), ("/missing", "0", 404),
            ("/new/", "0", {"/new/": None}), ("/new/", "1", 404), ("/team/a/", "1", 404), ("/", "infinity", 403),
        ):
            self.assertEqual(find(server, path, depth), expected, (path, depth))

    def test_rights_follow_the_keys(self):
        server = self.start_with_files()
        for token, path, depth, expected in (
            ("builder", "/team/x/y/", "0", {"/team/x/y/": None}), ("builder", "/team/", "1", 403),
            ("team", "/", "1", 403), ("team", "/other", "0", 403), ("team", "/team", "0", {"/team/": None}),
            ("reader", "/team", "1", 404), ("wrong", "/team/", "0", 401),
        ):
            self.assertEqual(find(server, path, depth, token), expected, (token, path))
        self.assertEqual(server.status("MKCOL", "/team/new/", headers=basic("team")), 201)
        self.assertEqual(server.status("MKCOL", "/new/", headers=basic("team")), 403)

    def test_a_directory_can_span_several_pages(self):
        server = self.start_with_files()
        paths = [f"/many/{number}" for number in range(1100)]
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda path: server.request("PUT", path, b"", basic("owner")), paths))
        self.assertEqual(sorted(find(server, "/many/", "1")), sorted(["/many/", *paths]))

    def test_the_index_is_off_by_default(self):
        self.assertEqual(self.start_with_files().status("GET", "/team/", headers=basic("owner")), 404)

    def test_the_index_links_to_files_and_directories(self):
        server = self.start_with_files("--directory-index")
        page = server.request("GET", "/team/", headers=basic("team")).body.decode()
        self.assertEqual(re.findall(r'<a href="(.*)">(.*)</a>', page), [
            ("%3C%C3%BC%3E%20%26%20%25", "&lt;ü&gt; &amp; %"), ("a", "a"), ("sub/", "sub/")])
        self.assertEqual(server.request("GET", "/team/sub", headers=basic("team")).headers["Location"], "sub/")
        for method, token, path, status in (
            ("GET", "owner", "/", 200), ("HEAD", "owner", "/team/", 200), ("GET", "owner", "/missing/", 404),
            ("GET", "team", "/", 403), ("GET", "reader", "/team/", 403), ("GET", "reader", "/team", 404),
        ):
            self.assertEqual(server.status(method, path, headers=basic(token)), status, (token, path))
