/// Validates metric and label names by the syntax before Prometheus 3 allowed UTF-8:
/// `[a-zA-Z_:][a-zA-Z0-9_:]*`. Label names may not contain `:`.
package enum LegacyName {
  package static func accepts(_ name: String, allowsColon: Bool) -> Bool {
    var isFirst = true
    for byte in name.utf8 {
      guard accepts(byte, isFirst: isFirst, allowsColon: allowsColon) else { return false }
      isFirst = false
    }
    return !isFirst
  }

  package static func accepts(_ byte: UInt8, isFirst: Bool, allowsColon: Bool) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
      UInt8(ascii: "_"):
      true
    case UInt8(ascii: "0")...UInt8(ascii: "9"): !isFirst
    case UInt8(ascii: ":"): allowsColon
    default: false
    }
  }
}
