import NIOHTTP1
import Testing

@testable import ChromiumServer

@Suite struct AddressTests {
  private func address(
    _ fields: [(String, String)], trustsForwarded: Bool = true
  ) -> String {
    PublicAddress(HTTPHeaders(fields), trustsForwarded: trustsForwarded, fallback: "127.0.0.1:1")
      .webSocket("/p")
  }

  @Test func urlsUseTheHostHeader() {
    #expect(address([]) == "ws://127.0.0.1:1/p")
    #expect(address([("Host", "browsers:9")]) == "ws://browsers:9/p")
    #expect(address([("Host", "[::1]:9")]) == "ws://[::1]:9/p")
    #expect(address([("Host", "a~b:")]) == "ws://a~b:/p")
    for host in ["", "a b", "a/b", "a\"b", "a@b", "a?b", String(repeating: "a", count: 300)] {
      #expect(address([("Host", host)]) == "ws://127.0.0.1:1/p")
    }
  }

  @Test func forwardedHeadersApplyOnlyIfTrusted() {
    let fields = [
      ("Host", "inside"), ("X-Forwarded-Proto", "https"), ("X-Forwarded-Host", "outside"),
      ("X-Forwarded-Prefix", "/browsers/"),
    ]
    #expect(address(fields) == "wss://outside/browsers/p")
    #expect(address(fields, trustsForwarded: false) == "ws://inside/p")
    #expect(address(fields + [("X-Forwarded-Port", "8443")]) == "wss://outside:8443/browsers/p")
    #expect(address(fields + [("X-Forwarded-Port", "443")]) == "wss://outside/browsers/p")
    #expect(
      address([("Forwarded", #"for=1.2.3.4;host="a:8443"; proto=https, for=5.6.7.8;host=b"#)])
        == "wss://a:8443/p")
    #expect(
      address([("Host", "a"), ("X-Forwarded-Prefix", "no/slash")]) == "ws://a/p")
    #expect(
      address([("Host", "a"), ("X-Forwarded-Prefix", "/a\"b")]) == "ws://a/p")
  }

  @Test func theSessionNameIsNotTakenFromAPageURL() {
    for uri in ["/?a=1&token=t&session=s", "/json/new?session=s&token=t&http://a?b&session=c"] {
      #expect(RequestTarget(uri).sessionName == "s")
      #expect(RequestTarget(uri).token == "t")
    }
    let target = RequestTarget("/json/new?http://a?b&session=c")
    #expect(target.sessionName == nil)
    #expect(target.pageURL == "http://a?b&session=c")
  }

  @Test func onlySignedIDsAreAccepted() {
    let (addresses, others) = (SessionIDSigner(), SessionIDSigner())
    let (browser, page) = (addresses.new(.browser), addresses.new(.page))
    #expect(addresses.kind(of: browser) == .browser && addresses.kind(of: page) == .page)
    #expect(addresses.kind(of: others.new(.browser)) == nil)
    for id in ["", "x", String(browser.dropLast()), browser + "0", browser.uppercased()] {
      #expect(addresses.kind(of: id) == nil || id == browser)
    }
    let flipped = (browser.first == "0" ? "1" : "0") + browser.dropFirst()
    #expect(addresses.kind(of: flipped) == nil)
  }

  @Test(
    arguments: [
      ("/json/version/", ["json", "version"], nil, nil), ("/", [], nil, nil), ("", [], nil, nil),
      ("/json/new?http://a/%62?c=d&e", ["json", "new"], nil, "http://a/b?c=d&e"),
      ("/json/new?url=http%3A%2F%2Fa", ["json", "new"], nil, "http://a"),
      ("/json/new?token=a%20b&http://a", ["json", "new"], "a b", "http://a"),
      ("/json/new?http://a?b&token=t", ["json", "new"], "t", "http://a?b"),
      ("/?token=t", [], "t", nil), ("http://h:1/json?token=", ["json"], "", nil),
      ("ws://h", [], nil, nil),
    ] as [(String, [String], String?, String?)])
  func requestTargetsAreParsed(
    _ uri: String, _ parts: [String], _ token: String?, _ url: String?
  ) {
    let target = RequestTarget(uri)
    #expect(target.parts == parts)
    #expect(target.token == token)
    #expect(target.pageURL == url)
    #expect(!target.path.contains("token"))
  }

  @Test func tokensAreLines() throws {
    let list = try TokenList(parsing: Array("# a comment\n\n one \r\ntwo".utf8))
    #expect(list.contains("one") && list.contains("two"))
    #expect(!list.contains("") && !list.contains("# a comment") && !list.contains("three"))
    #expect(throws: TokenList.ParseError.self) { try TokenList(parsing: Array("a\nb c\n".utf8)) }
    #expect(throws: TokenList.ParseError.self) { try TokenList(parsing: Array("#\n".utf8)) }
    let many = (0...TokenList.maximumTokens).map { "t\($0)" }.joined(separator: "\n")
    #expect(throws: TokenList.ParseError.self) { try TokenList(parsing: Array(many.utf8)) }
  }
}
