/// The rule by which two spellings name the same user.
enum UserName {
  /// Returns an email address with its ASCII letters in lower case, and any other name as it is.
  ///
  /// Issuers keep the capitals of an address, and Open WebUI does not.
  static func normalized(_ name: String) -> String {
    let capitals = UInt8(ascii: "A")...UInt8(ascii: "Z")
    guard name.utf8.contains(where: capitals.contains), name.utf8.contains(UInt8(ascii: "@")) else {
      return name
    }
    return String(decoding: name.utf8.map { capitals.contains($0) ? $0 | 0x20 : $0 }, as: UTF8.self)
  }

  /// Whether a name is in Unicode's normal form C, as keyboards produce it.
  ///
  /// `String` equates any other form with that one, such as the Kelvin sign with `K`, but issuers do not.
  static func isComposed(_ name: String) -> Bool {
    var text = name.utf8Span
    return text.checkForNFC(quickCheck: false)
  }
}
