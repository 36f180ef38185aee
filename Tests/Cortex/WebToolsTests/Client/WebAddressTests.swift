import FoundationEssentials
import HTTPClient
import Testing
import WebTools

struct WebAddressTests {
  @Test(arguments: [
    ("https://Example.org", "https://example.org/"),
    (" http://example.org:8080/a b?c=<d>#e \n", "http://example.org:8080/a%20b?c=%3Cd%3E"),
    ("https://example.org:443/a/../b/./c/..", "https://example.org/b/"),
    ("HTTP://[::1]:80/%2e%2E/é", "http://[::1]/%2e%2E/%C3%A9"),
    ("https://example.org?a=b", "https://example.org/?a=b"),
    ("https://example.org/../../a", "https://example.org/a"),
    ("https://example.org\\@other.test/", "https://example.org/%5C@other.test/"),
    ("http://2130706433/", "http://2130706433/"),
  ])
  func normalizesURLs(_ text: String, _ address: String) {
    #expect(WebAddress(text)?.description == address)
  }

  @Test(arguments: [
    "", "example.org", "ftp://example.org", "file:///etc/passwd", "javascript:alert(1)",
    "https://user@example.org", "https://user:password@example.org/", "https://", "https:///a",
    "https://exa mple.org", "http://example.org:0/", "http://example.org:99999/", "http:/a",
    "http://éxample.org", "gopher://127.0.0.1:6379/_SET", "http://[::1/",
    "https://@example.org", "https://example.org:", "https://example.org:+80",
    "http://[example.org]/", "http://[127.0.0.1]/", "http://[::1]x/", "http://[::1\0]/",
    "http://%31%32%37.0.0.1/", "http://example.org\r\nx/",
  ])
  func rejectsUnsupportedURLs(_ text: String) {
    #expect(WebAddress(text) == nil)
  }

  /// This is why the path and query bypass `URLComponents`.
  @Test(arguments: ["/?a[]=1", "/?a=%20&b=100%"])
  func keepsWhatURLComponentsWouldEncodeAgain(_ target: String) {
    let text = "https://example.org\(target)"
    #expect(WebAddress(text)?.description == text)
    #expect(URLComponents(string: text)?.string != text)
  }

  /// The examples of RFC 3986, section 5.4, but for those with another scheme.
  @Test(arguments: [
    ("g", "/b/c/g"), ("./g", "/b/c/g"), ("g/", "/b/c/g/"), ("/g", "/g"), ("?y", "/b/c/d;p?y"),
    ("g?y", "/b/c/g?y"), ("#s", "/b/c/d;p?q"), ("g#s", "/b/c/g"), (";x", "/b/c/;x"),
    ("", "/b/c/d;p?q"), (".", "/b/c/"), ("./", "/b/c/"), ("..", "/b/"), ("../g", "/b/g"),
    ("../..", "/"), ("../../g", "/g"), ("../../../g", "/g"), ("/./g", "/g"), ("/../g", "/g"),
    ("g.", "/b/c/g."), ("..g", "/b/c/..g"), ("./../g", "/b/g"), ("./g/.", "/b/c/g/"),
    ("g/./h", "/b/c/g/h"), ("g/../h", "/b/c/h"), ("g?y/./x", "/b/c/g?y/./x"),
  ])
  func resolvesRelativeLinks(_ reference: String, _ target: String) throws {
    let base = try #require(WebAddress("http://a/b/c/d;p?q"))
    #expect(base.resolving(reference)?.target == target)
  }

  @Test func resolvesAbsoluteLinks() throws {
    let base = try #require(WebAddress("https://a/b"))
    #expect(base.resolving("//c/d")?.description == "https://c/d")
    #expect(base.resolving("http://c")?.description == "http://c/")
    #expect(base.resolving("mailto:a@b") == nil)
    #expect(base.resolving("javascript:void(0)") == nil)
  }
}
