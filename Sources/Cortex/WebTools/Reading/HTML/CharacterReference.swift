/// `&amp;`, `&#38;`, `&#x26;` (https://html.spec.whatwg.org/#character-reference-state).
struct CharacterReference {
  let scalar: Unicode.Scalar
  /// Behind it.
  let end: Int

  /// - Parameters:
  ///   - start: of the ampersand.
  ///   - isAttribute: addresses have ampersands that are none, as in `?a=1&copy=2`.
  /// - Returns: nil if it is just an ampersand.
  init?(_ page: ArraySlice<UInt8>, at start: Int, isAttribute: Bool = false) {
    let name = start + 1
    guard name < page.endIndex else { return nil }
    if page[name] == UInt8(ascii: "#") {
      self.init(number: page, at: name + 1)
    } else {
      self.init(name: page, at: name, isAttribute: isAttribute)
    }
  }

  private init?(number page: ArraySlice<UInt8>, at start: Int) {
    var index = start
    var radix: UInt32 = 10
    if index < page.endIndex, page[index] | 0x20 == UInt8(ascii: "x") {
      radix = 16
      index += 1
    }
    let firstDigit = index
    var number: UInt32 = 0
    while index < page.endIndex, let digit = page[index].hexadecimalDigit, digit < radix {
      // Stays too large once it is.
      number = min(number, 0x11_0000) * radix + digit
      index += 1
    }
    guard index > firstDigit else { return nil }
    if index < page.endIndex, page[index] == UInt8(ascii: ";") { index += 1 }
    scalar = Self.scalar(number)
    end = index
  }

  /// As the standard has it: numbers that are none of Unicode are meant as those of Windows.
  private static func scalar(_ number: UInt32) -> Unicode.Scalar {
    if (0x80..<0xa0).contains(number) { return Windows1252.scalar(UInt8(number)) }
    return number == 0 ? "\u{fffd}" : Unicode.Scalar(number) ?? "\u{fffd}"
  }

  private init?(name page: ArraySlice<UInt8>, at start: Int, isAttribute: Bool) {
    var end = start
    let limit = min(page.endIndex, start + NamedCharacters.maximumLength + 1)
    while end < limit, page[end].isASCIILetter || page[end].isASCIIDigit { end += 1 }
    if end < page.endIndex, page[end] == UInt8(ascii: ";"),
      let scalar = NamedCharacters.key(page[start..<end]).flatMap({ NamedCharacters.all[$0] })
    {
      self.scalar = scalar
      self.end = end + 1
      return
    }
    // The longest name that it begins with.
    while end > start + 1 {
      if let scalar = NamedCharacters.key(page[start..<end]).flatMap({ NamedCharacters.old[$0] }) {
        if isAttribute, end < page.endIndex, page[end].continuesName { return nil }
        self.scalar = scalar
        self.end = end
        return
      }
      end -= 1
    }
    return nil
  }

  /// - Returns: the text with the characters in place of their references, and without those that
  ///   cannot be seen.
  static func decoding(_ text: ArraySlice<UInt8>, isAttribute: Bool = false) -> String {
    var output: [UInt8] = []
    var index = text.startIndex
    while let ampersand = text[index...].firstIndex(of: UInt8(ascii: "&")) {
      output += text[index..<ampersand]
      if let reference = CharacterReference(text, at: ampersand, isAttribute: isAttribute) {
        output += UTF8.encode(reference.scalar) ?? UTF8.encodedReplacementCharacter
        index = reference.end
      } else {
        output.append(UInt8(ascii: "&"))
        index = ampersand + 1
      }
    }
    return String(decoding: output + text[index...], as: UTF8.self).visible
  }
}

extension UInt8 {
  fileprivate var hexadecimalDigit: UInt32? {
    switch self {
    case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt32(self - UInt8(ascii: "0"))
    case UInt8(ascii: "a")...UInt8(ascii: "f"): UInt32(self - UInt8(ascii: "a")) + 10
    case UInt8(ascii: "A")...UInt8(ascii: "F"): UInt32(self - UInt8(ascii: "A")) + 10
    default: nil
    }
  }

  fileprivate var continuesName: Bool {
    self == UInt8(ascii: "=") || isASCIILetter || isASCIIDigit
  }
}
