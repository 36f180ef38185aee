import FoundationEssentials

extension [UInt8] {
  /// The bytes as unpadded base64url (RFC 4648, section 5).
  var base64URL: String {
    Data(self).base64EncodedString(options: [.base64URLAlphabet, .omitPaddingCharacter])
  }

  /// Decodes base64url strictly: only whole groups of four characters of the URL alphabet.
  init?(base64URL text: String) {
    let standard = Data(
      text.utf8.map { byte -> UInt8 in
        switch byte {
        case UInt8(ascii: "-"): UInt8(ascii: "+")
        case UInt8(ascii: "_"): UInt8(ascii: "/")
        default: byte
        }
      })
    guard text.utf8.count.isMultiple(of: 4), let data = Data(base64Encoded: standard)
    else { return nil }
    self.init(data)
    // Foundation also accepts padding, `+` and `/`. The round trip rejects them.
    guard base64URL.utf8.elementsEqual(text.utf8) else { return nil }
  }
}
