import FoundationEssentials

extension [UInt8] {
  /// Decodes the unpadded Base64 of JSON Web Tokens (RFC 7515, section 2). Returns nil if `text` is
  /// not valid.
  package init?(base64URL text: some StringProtocol) {
    let padding = String(repeating: "=", count: -text.utf8.count & 3)
    let base64 = String(text).replacing("-", with: "+").replacing("_", with: "/") + padding
    guard let data = Data(base64Encoded: base64) else { return nil }
    self.init(data)
  }
}
