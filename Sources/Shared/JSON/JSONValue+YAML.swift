extension JSONValue {
  /// The value as YAML in block style, members in their order, with a newline at the end.
  ///
  /// Whatever could be read as anything but text is quoted, by the rules of YAML 1.1 and 1.2.
  package var yaml: String {
    var text = ""
    writeYAML(to: &text, indent: 0, isInline: true)
    return text
  }

  /// - Parameter isInline: whether the first line goes on where `text` ends, as behind `- `.
  private func writeYAML(to text: inout String, indent: Int, isInline: Bool) {
    let margin = String(repeating: " ", count: indent)
    var lead = isInline ? "" : margin
    switch self {
    case .array(let elements) where !elements.isEmpty:
      for element in elements {
        text += lead + "- "
        element.writeYAML(to: &text, indent: indent + 2, isInline: true)
        lead = margin
      }
    case .object(let object) where !object.members.isEmpty:
      for (key, value) in object.members {
        text += lead + Self.yamlScalar(key) + ":"
        if value.isBlock {
          text += "\n"
          value.writeYAML(to: &text, indent: indent + 2, isInline: false)
        } else {
          text += " "
          value.writeYAML(to: &text, indent: 0, isInline: true)
        }
        lead = margin
      }
    case .array: text += "[]\n"
    case .object: text += "{}\n"
    case .string(let string): text += Self.yamlScalar(string) + "\n"
    case .null, .bool, .number: text += String(decoding: encoded, as: UTF8.self) + "\n"
    }
  }

  private var isBlock: Bool {
    switch self {
    case .array(let elements): !elements.isEmpty
    case .object(let object): !object.members.isEmpty
    default: false
    }
  }

  /// Words that YAML 1.1 reads as something else than text.
  private static let reserved: Set<String> = ["null", "true", "false", "yes", "no", "on", "off"]

  /// Plain if it begins with a letter, has nothing in it that means something, and is a word of at
  /// least two letters that is not reserved; else in double quotes.
  private static func yamlScalar(_ string: String) -> String {
    let isPlain =
      string.utf8.count > 1 && string.utf8.first.map(isLetter) == true
      && string.utf8.allSatisfy { isLetter($0) || (0x2D...0x39).contains($0) || $0 == 0x5F }
      && !reserved.contains(string.lowercased())
    if isPlain { return string }
    var quoted = "\""
    for scalar in string.unicodeScalars { quoted += escaped(scalar) }
    return quoted + "\""
  }

  private static func isLetter(_ byte: UInt8) -> Bool { (0x61...0x7A).contains(byte | 0x20) }

  /// https://yaml.org/spec/1.2.2/#51-character-set says what may stand as it is; the breaks of lines
  /// of YAML 1.1 and the byte order mark may not.
  private static func escaped(_ scalar: Unicode.Scalar) -> String {
    switch scalar.value {
    case 0x22, 0x5C: return "\\\(scalar)"
    case 0x0A: return "\\n"
    case 0x2028, 0x2029, 0xFEFF: break
    case 0x20...0x7E, 0xA0...0xD7FF, 0xE000...0xFFFD, 0x10000...: return String(scalar)
    default: break
    }
    let digits = String(scalar.value, radix: 16)
    return "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
  }
}
