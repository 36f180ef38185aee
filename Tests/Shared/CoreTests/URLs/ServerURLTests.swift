import Core
import Testing

struct ServerURLTests {
  @Test func parsesEveryPart() throws {
    let url = try ServerURL("REDISS://us%65r:p@s:s%2F@[::1]:6380/a%2Fb?x=%20#top")
    #expect(url.scheme == "rediss" && url.user == "user" && url.password == "p@s:s/")
    #expect(url.host == "::1" && url.port == 6380)
    #expect(url.target == "/a%2Fb?x=%20" && url.fragment == "top")
  }

  @Test func onlyTheHostIsRequired() throws {
    let url = try ServerURL("redis_0.example")
    #expect(url.scheme == nil && url.user == nil && url.port == nil && url.query == nil)
    #expect(url.host == "redis_0.example" && url.path.isEmpty && url.target == "/")
  }

  @Test(
    arguments: [
      ("", .empty), ("http://", .missingHost), (":80", .missingHost), ("a b", .invalidHost),
      ("ex%61mple", .invalidHost), ("::1", .unbracketedIPv6), ("[::1", .invalidIPv6),
      ("[", .invalidIPv6), ("[1.2.3.4]", .invalidIPv6), ("[::1]80", .invalidIPv6),
      ("a:", .invalidPort), ("a:0", .invalidPort), ("a:+80", .invalidPort),
      ("a:65536", .invalidPort), ("http://u:%zz@a", .invalidUserInfo), ("http://a/b c", .malformed),
    ] as [(String, ServerURL.ParseError)])
  func namesTheInvalidPart(text: String, error: ServerURL.ParseError) {
    #expect(throws: error) { try ServerURL(text) }
  }

  @Test func everyAcceptedAuthorityRoundTrips() throws {
    let pieces = ["a", "1", ":", "::", "[", "]", "@", "/", "://", "%", "?", "#", "é", "\r\n"]
    var texts = [""]
    for _ in 0..<4 { texts = texts.flatMap { text in pieces.map { text + $0 } } }
    let accepted = texts.compactMap { try? ServerURL($0) }
    #expect(accepted.count > 1000)
    for url in accepted {
      let copy = try ServerURL(ServerURL.authority(host: url.host, port: url.port ?? 1))
      #expect(copy.host == url.host && copy.port == url.port ?? 1)
    }
  }
}
