/// A short name as a number, in any case: tags and attributes are known by it without a text for each.
enum NameKey {
  /// 38 to this power fits into 64 bits.
  private static let maximumLength = 12

  /// - Returns: nil for what has other characters than letters, digits and hyphens, or is longer than
  ///   all names of HTML that matter here.
  static func of(_ name: some Collection<UInt8>) -> UInt64? {
    guard name.count <= maximumLength else { return nil }
    var key: UInt64 = 0
    for byte in name {
      let digit: UInt8
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"): digit = byte - UInt8(ascii: "a") + 1
      case UInt8(ascii: "A")...UInt8(ascii: "Z"): digit = byte - UInt8(ascii: "A") + 1
      case UInt8(ascii: "0")...UInt8(ascii: "9"): digit = byte - UInt8(ascii: "0") + 27
      case UInt8(ascii: "-"): digit = 37
      default: return nil
      }
      key = key * 38 + UInt64(digit)
    }
    return key
  }

  /// Finds the cases of a type by their names.
  static func table<Name: CaseIterable>(
    _ name: (Name) -> String
  ) -> [UInt64: Name] {
    var table: [UInt64: Name] = [:]
    for each in Name.allCases {
      if let key = of(name(each).utf8) { table[key] = each }
    }
    return table
  }
}
