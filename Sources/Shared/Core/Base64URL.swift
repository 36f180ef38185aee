import FoundationEssentials

/// The URL-safe base64 encoding without padding (RFC 4648, section 5).
package enum Base64URL {
  package static func encode(_ bytes: some Sequence<UInt8>) -> String {
    Data(bytes).base64EncodedString(options: [.base64URLAlphabet, .omitPaddingCharacter])
  }

  /// Returns `nil` if `text` is not valid. Padding and the standard alphabet are also accepted.
  package static func decode(_ text: some StringProtocol) -> [UInt8]? {
    let padding = String(repeating: "=", count: -text.utf8.count & 3)
    let standard = String(text).replacing("-", with: "+").replacing("_", with: "/")
    return Data(base64Encoded: standard + padding).map(Array.init)
  }
}
