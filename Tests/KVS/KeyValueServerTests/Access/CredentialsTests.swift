import FoundationEssentials
import TestSupport
import Testing

@testable import KeyValueServer

@Suite struct CredentialsTests {
  @Test(arguments: [
    ("ci:secret", "secret"), (":secret", "secret"), ("secret:", "secret"), ("ci:a:b", "a:b"),
  ])
  func theTokenIsThePasswordOrElseTheUserName(_ pair: String, _ token: String) {
    let encoded = Data(pair.utf8).base64EncodedString()
    #expect(Credentials("bAsIc  \(encoded)")?.token == token)
  }

  @Test(arguments: ["", "Basic", "Basic !!!!", "Basic b3duZXI=", "Digest YTpi", "secret"])
  func otherHeadersHaveNoToken(_ header: String) { #expect(Credentials(header) == nil) }

  @Test func anyUserNameLeavesTheTokenIntact() {
    var random = SeededRandom(seed: 1)
    for _ in 0..<500 {
      let user = (0..<Int.random(in: 0...20, using: &random)).map { _ in
        UInt8.random(in: 0...255, using: &random)
      }
      let token = (0..<Int.random(in: 1...40, using: &random)).map { _ in
        UInt8.random(in: 0x21...0x7e, using: &random)
      }
      let colon = UInt8(ascii: ":")
      var pair = user.filter { $0 != colon }
      pair.append(colon)
      pair.append(contentsOf: token)
      let header = "Basic \(Data(pair).base64EncodedString())"
      #expect(Credentials(header)?.token == String(decoding: token, as: UTF8.self), "\(header)")
    }
  }
}
