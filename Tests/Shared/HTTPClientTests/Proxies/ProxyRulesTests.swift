import Testing

@testable import HTTPClient

/// As curl reads `NO_PROXY` (https://curl.se/libcurl/c/CURLOPT_NOPROXY.html).
@Suite struct ProxyRulesTests {
  private func isDirect(_ host: String, _ list: String) throws -> Bool {
    let proxy = try #require(HTTPProxy("http://proxy:3128"))
    return ProxyRules(proxy, except: list).proxy(forHost: host, port: 443) == nil
  }

  @Test(arguments: [
    ("example.com", "example.com"), ("www.example.com", "example.com"),
    ("a.b.example.com", ".example.com"), ("example.com", ".example.com"),
    ("EXAMPLE.com", "example.COM"), ("example.com.", "example.com"),
    ("example.com", "example.com."),
    ("www.example.com", "*.example.com"), ("b", "a, b ,c"), ("b", "a b c"), ("any", "*"),
    ("10.1.2.3", "*"), ("any", "a,*"), ("10.1.2.3", "10.1.2.3"), ("10.1.2.3", "10.0.0.0/8"),
    ("10.1.2.3", "10.1.2.3/32"), ("::1", "::1"), ("::1", "[::1]"), ("fd00::1", "fd00::/8"),
    ("fd00::1", "[fd00::]/8,[fd00::1]"), ("example.com", "example.com:443"),
    ("10.1.2.3", "10.1.2.3:443"), ("::1", "[::1]:443"),
  ])
  func exceptionsAreReachedDirectly(_ host: String, _ list: String) throws {
    #expect(try isDirect(host, list))
  }

  @Test(arguments: [
    ("example.com", ""), ("example.com", " , ,"), ("notexample.com", "example.com"),
    ("example.com", "www.example.com"), ("example.com.org", "example.com"), ("com", "example.com"),
    ("10.1.2.3", "10.1.2.4"), ("11.1.2.3", "10.0.0.0/8"), ("10.1.2.3", "0.1.2.3"),
    ("10.1.2.3", "2.3"), ("10.1.2.3", "::/0"), ("example.com", "10.0.0.0/8"),
    ("example.com", "example.com:80"), ("example.com", "example.com:x"), ("example.com", "."),
    ("10.1.2.3", "10.0.0.0/33"), ("a*b", "*b"),
  ])
  func otherServersUseTheProxy(_ host: String, _ list: String) throws {
    #expect(try !isDirect(host, list))
  }
}
