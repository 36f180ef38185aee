import Core
import Testing

@testable import CloudCredentials
@testable import ObjectStore

@Suite("S3: percent-encoding and time formats")
struct EncodingTests {
  @Test(
    "Names are percent-encoded as S3 expects",
    arguments: [
      ("a b+c%/d", "a%20b%2Bc%25/d"), ("//x/", "//x/"), ("[é]", "%5B%C3%A9%5D"), ("~-._", "~-._"),
      ("a=b&c?d#e", "a%3Db%26c%3Fd%23e"), ("*'()!", "%2A%27%28%29%21"), ("\u{1}\n", "%01%0A"),
    ])
  func encoding(_ text: String, _ encoded: String) {
    #expect(PercentEncoding.encode(text, keepsSlash: true) == encoded)
    #expect(PercentEncoding.decodeText(encoded.utf8, plusIsSpace: true) == text)
  }

  @Test("Listed names are decoded, including plus signs as spaces", arguments: SampleKeys.all)
  func decoding(_ key: String) {
    let encoded = PercentEncoding.encode(key)
    #expect(
      PercentEncoding.decodeText(encoded.utf8, plusIsSpace: true).map(Bytes.init) == Bytes(key))
    let form = String(
      encoded.split(separator: "%20", omittingEmptySubsequences: false).joined(by: "+"))
    #expect(PercentEncoding.decodeText(form.utf8, plusIsSpace: true).map(Bytes.init) == Bytes(key))
  }

  @Test("Invalid percent-encoding is rejected", arguments: ["%", "%4", "%zz", "%ff", "a%C3"])
  func undecodable(_ text: String) {
    #expect(PercentEncoding.decodeText(text.utf8, plusIsSpace: true) == nil)
  }

  @Test("Times are formatted and parsed")
  func calendar() throws {
    for (seconds, text) in [
      (0, "19700101T000000Z"), (951_782_400, "20000229T000000Z"), (-1, "19691231T235959Z"),
      (1_763_741_132, "20251121T160532Z"), (4_107_542_400, "21000301T000000Z"),
    ] as [(Int64, String)] {
      #expect(AWSTime.timestamp(seconds) == text)
    }
    #expect(AWSTime.seconds(httpDate: "Sun, 06 Nov 1994 08:49:37 GMT") == 784_111_777)
    #expect(AWSTime.seconds(httpDate: "Sunday, 06-Nov-94 08:49:37 GMT") == nil)
  }
}

extension [Substring] {
  fileprivate func joined(by text: String) -> String { map(String.init).joined(separator: text) }
}
