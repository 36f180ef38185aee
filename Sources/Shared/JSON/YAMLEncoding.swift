extension JSONValue {
  /// The value as block-style YAML with a final newline. Members keep their order.
  ///
  /// Strings are quoted if YAML 1.1 or 1.2 could read them as another type.
  package var yaml: String {
    var text = ""
    writeYAML(to: &text, indent: 0, isInline: true)
    return text
  }

  /// Appends the value. If `isInline` is true, its first line continues the current one, as after
  /// `- `.
  private func writeYAML(to text: inout String, indent: Int, isInline: Bool) {
    let margin = String(repeating: " ", count: indent)
    var separator = isInline ? "" : margin
    switch self {
    case .array(let elements) where !elements.isEmpty:
      for element in elements {
        text += separator + "- "
        element.writeYAML(to: &text, indent: indent + 2, isInline: true)
        separator = margin
      }
    case .object(let object) where !object.members.isEmpty:
      for (key, value) in object.members {
        text += separator + Self.yamlScalar(key) + ":"
        if value.isBlock {
          text += "\n"
          value.writeYAML(to: &text, indent: indent + 2, isInline: false)
        } else {
          text += " "
          value.writeYAML(to: &text, indent: 0, isInline: true)
        }
        separator = margin
      }
    case .array: text += "[]\n"
    case .object: text += "{}\n"
    case .string, .escapedString: text += Self.yamlScalar(string ?? "") + "\n"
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

  /// Words that YAML 1.1 does not read as strings.
  private static let reserved: Set<String> = ["null", "true", "false", "yes", "no", "on", "off"]

  /// Returns the string unquoted if it is clearly safe: two or more characters, starting with a
  /// letter, without special characters, and not reserved. Otherwise it is double-quoted.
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

  /// Escapes what https://yaml.org/spec/1.2.2/#51-character-set does not allow, and also YAML 1.1
  /// line breaks and the byte order mark.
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
