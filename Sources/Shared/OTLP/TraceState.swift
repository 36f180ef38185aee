import Core

/// The vendor-specific `tracestate` header, which is validated and propagated unchanged.
///
/// See https://www.w3.org/TR/trace-context/#tracestate-header.
package struct TraceState: Hashable, Sendable {
  /// The `key=value` list members, most recent first, as they go into the header.
  private var members: [Substring] = []

  /// Section 3.3.1.1.
  private static let maximumMembers = 32

  /// The propagated length: the minimum that section 3.3.1.5 requires.
  private static let maximumLength = 512

  /// Members longer than this are removed first when the header is too long (section 3.3.1.5).
  private static let longMemberBytes = 128

  package init() {}

  /// Parses the header. Returns `nil` if any member is invalid.
  package init?(header: String) {
    var keys: Set<Substring> = []
    for part in header.split(separator: ",", omittingEmptySubsequences: false) {
      let member = part.trimmingBlanks()[...]
      if member.isEmpty { continue }
      guard let equals = member.firstIndex(of: "=") else { return nil }
      let key = member[..<equals]
      guard Self.isKey(key.utf8), Self.isValue(member[member.index(after: equals)...].utf8),
        keys.insert(key).inserted, keys.count <= Self.maximumMembers
      else { return nil }
      members.append(member)
    }
    truncate()
  }

  package var isEmpty: Bool { members.isEmpty }

  /// The header's value; empty if there is nothing to send.
  package var header: String { members.joined(separator: ",") }

  private mutating func truncate() {
    var length = members.reduce(members.count - 1) { $0 + $1.utf8.count }
    guard length > Self.maximumLength else { return }
    for index in members.indices.reversed() where length > Self.maximumLength {
      if members[index].utf8.count > Self.longMemberBytes {
        length -= members.remove(at: index).utf8.count + 1
      }
    }
    while length > Self.maximumLength { length -= members.removeLast().utf8.count + 1 }
  }

  /// Section 3.3.1.3.1: a simple key, or `tenant@system`.
  private static func isKey(_ key: Substring.UTF8View) -> Bool {
    let parts = key.split(separator: UInt8(ascii: "@"), omittingEmptySubsequences: false)
    switch parts.count {
    case 1: return isKeyPart(parts[0], maximumLength: 256, allowsLeadingDigit: false)
    case 2:
      return isKeyPart(parts[0], maximumLength: 241, allowsLeadingDigit: true)
        && isKeyPart(parts[1], maximumLength: 14, allowsLeadingDigit: false)
    default: return false
    }
  }

  private static func isKeyPart(
    _ part: Substring.UTF8View, maximumLength: Int, allowsLeadingDigit: Bool
  ) -> Bool {
    guard let first = part.first, part.count <= maximumLength else { return false }
    let isLetter = (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(first)
    guard isLetter || (first.isASCIIDigit && allowsLeadingDigit) else { return false }
    return part.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
        UInt8(ascii: "_"), UInt8(ascii: "-"), UInt8(ascii: "*"), UInt8(ascii: "/"):
        true
      default: false
      }
    }
  }

  /// 3.3.1.3.2: up to 256 printable characters except `,` and `=`, not ending in a space.
  private static func isValue(_ value: Substring.UTF8View) -> Bool {
    guard let last = value.last, last != 0x20, value.count <= 256 else { return false }
    return value.allSatisfy {
      (0x20...0x7e).contains($0) && $0 != UInt8(ascii: ",") && $0 != UInt8(ascii: "=")
    }
  }
}
