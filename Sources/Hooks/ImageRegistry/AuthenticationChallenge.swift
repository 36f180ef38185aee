import Core

/// A challenge in a `WWW-Authenticate` header (RFC 9110, section 11.6.1).
struct AuthenticationChallenge: Sendable, Hashable {
  /// The scheme in lower case.
  let scheme: String
  /// The parameters, by lower-case name.
  private(set) var parameters: [String: String] = [:]

  /// Returns the challenges in the header's first 4 KiB, up to the first syntax error.
  static func parse(_ header: String) -> [Self] {
    var rest = Array(header.utf8.prefix(4096))[...]
    var challenges: [Self] = []
    while true {
      rest = rest.drop { isSpace($0) || $0 == UInt8(ascii: ",") }
      let name = take(from: &rest, while: \.isHTTPTokenByte).lowercased()
      guard !name.isEmpty else { return challenges }
      rest = rest.drop(while: isSpace)
      guard rest.first == UInt8(ascii: "=") else {
        challenges.append(Self(scheme: name))
        continue
      }
      rest = rest.dropFirst().drop(while: isSpace)
      guard let last = challenges.indices.last, let value = takeValue(from: &rest) else {
        return challenges
      }
      challenges[last].parameters[name] = value
    }
  }

  /// Reads a quoted string or a bare value. Returns `nil` if the closing quote is missing.
  private static func takeValue(from rest: inout ArraySlice<UInt8>) -> String? {
    guard rest.first == UInt8(ascii: "\"") else {
      return take(from: &rest) { !isSpace($0) && $0 != UInt8(ascii: ",") }
    }
    rest.removeFirst()
    var value: [UInt8] = []
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "\"") { return String(decoding: value, as: UTF8.self) }
      value.append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte)
    }
    return nil
  }

  private static func take(
    from rest: inout ArraySlice<UInt8>, while matches: (UInt8) -> Bool
  ) -> String {
    let bytes = rest.prefix(while: matches)
    rest = rest[bytes.endIndex...]
    return String(decoding: bytes, as: UTF8.self)
  }

  private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
}
