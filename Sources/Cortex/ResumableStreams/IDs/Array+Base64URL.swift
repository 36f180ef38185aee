import FoundationEssentials

extension [UInt8] {
  /// The bytes as unpadded base64url (RFC 4648, section 5).
  var base64URL: String {
    Data(self).base64EncodedString(options: [.base64URLAlphabet, .omitPaddingCharacter])
  }

  /// Decodes base64url strictly: only whole groups of four characters of the URL alphabet.
  init?(base64URL text: String) {
    // Check the alphabet first, because Foundation also accepts padding, `+` and `/`.
    var standard = Data()
    for byte in text.utf8 {
      switch Unicode.Scalar(byte) {
      case "A"..."Z", "a"..."z", "0"..."9": standard.append(byte)
      case "-": standard.append(UInt8(ascii: "+"))
      case "_": standard.append(UInt8(ascii: "/"))
      default: return nil
      }
    }
    guard standard.count.isMultiple(of: 4), let data = Data(base64Encoded: standard)
    else { return nil }
    self.init(data)
  }
}
