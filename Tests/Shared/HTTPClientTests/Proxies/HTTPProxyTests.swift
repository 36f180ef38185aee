import Testing

@testable import HTTPClient

@Suite struct HTTPProxyTests {
  @Test(arguments: [
    ("http://proxy:3128", "http://proxy:3128", nil as String?),
    ("HTTP://10.0.0.1:80/", "http://10.0.0.1:80", nil),
    ("http://[::1]:8080", "http://[::1]:8080", nil),
    ("http://user:pass@proxy:1", "http://proxy:1", "Basic dXNlcjpwYXNz"),
    ("http://user@proxy:1", "http://proxy:1", "Basic dXNlcjo="),
    ("http://user:@proxy:1", "http://proxy:1", "Basic dXNlcjo="),
    // "us@r" and "p:a/s s".
    ("http://us%40r:p:a%2Fs%20s@proxy:1", "http://proxy:1", "Basic dXNAcjpwOmEvcyBz"),
  ])
  func parsesValidURLs(_ text: String, _ description: String, _ authorization: String?) throws {
    let proxy = try #require(HTTPProxy(text))
    #expect("\(proxy)" == description)
    #expect(proxy.authorization == authorization)
    #expect(proxy.hasCredentials == (authorization != nil))
  }

  @Test(arguments: [
    "", "proxy:3128", "http://", "http://proxy", "http://proxy:", "http://proxy:0",
    "http://proxy:65536", "http://proxy:+1", "http://proxy:3128/path", "http://proxy:1?a",
    "http://:3128", "http://a:b:1", "http://[::1:1", "https://proxy:3128", "socks5://proxy:1",
    "http://@proxy:1", "http://:pass@proxy:1", "http://a%0d%0ab:c@proxy:1",
    "http://a%3ab:c@proxy:1",
    "http://a%zz@proxy:1", "http://us er@proxy:1", "http://proxy:1\r\nX: y",
  ])
  func rejectsInvalidURLs(_ text: String) {
    #expect(HTTPProxy(text) == nil)
  }
}
