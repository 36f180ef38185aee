import NIOHTTP1
import ServiceKit
import Testing

@Suite struct BrowserGuardTests {
  private func allows(
    _ headers: HTTPHeaders, on address: String = "127.0.0.1:80", anonymous: Bool = false
  ) throws -> Bool {
    let browsers = BrowserGuard(
      listeningOn: try #require(ListenAddress(address)), allowsAnonymous: anonymous,
      origins: ["https://App.example"])
    return browsers.refusal(of: headers) == nil
  }

  @Test(arguments: [false, true])
  func onlyListedOriginsAreAllowed(anonymous: Bool) throws {
    #expect(try allows(["Origin": "https://app.example"], anonymous: anonymous))
    for origin in ["null", "http://app.example", "http://127.0.0.1:3000", ""] {
      #expect(try !allows(["Origin": origin], anonymous: anonymous))
    }
  }

  @Test(arguments: ["localhost", "LocalHost:8080", "127.0.0.1:1", "[::1]", "[::1]:80"])
  func aLoopbackHostIsAllowed(host: String) throws { #expect(try allows(["Host": host])) }

  @Test(arguments: [
    "rebound.example:80", "127.0.0.1.example", "a@localhost", "localhost:80@rebound.example",
    "localhost:", "localhost:65536", "unix:/a", "",
  ])
  func aForeignHostIsRefusedOnlyWhereLoopbackIsTheProtection(host: String) throws {
    #expect(try !allows(["Host": host]))
    #expect(try allows(["Host": host], anonymous: true))
    #expect(try allows(["Host": host], on: "0.0.0.0:80"))
    #expect(try allows(["Host": host], on: "unix:/run/server"))
  }
}
