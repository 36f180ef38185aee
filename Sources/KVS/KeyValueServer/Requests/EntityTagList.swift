import ObjectStore

/// Parses the values of `If-Match` and `If-None-Match` (RFC 9110, section 13.1).
enum EntityTagList {
  /// Parses `*` or a list of quoted tags, and returns nil for anything else.
  ///
  /// - Parameter allowsWeak: True for the weak comparison of `If-None-Match`. If false, weak tags
  ///   are dropped, because they never match in a strong comparison.
  static func condition(_ text: String, allowsWeak: Bool) -> ETagCondition? {
    var rest = Array(text.utf8)[...]
    skipWhitespace(&rest)
    if rest.first == UInt8(ascii: "*") {
      rest.removeFirst()
      skipWhitespace(&rest)
      return rest.isEmpty ? .any : nil
    }
    var tags: [ETag] = []
    var count = 0
    while true {
      // Empty list elements must be ignored (section 5.6.1.2).
      while rest.first == UInt8(ascii: ",") {
        rest.removeFirst()
        skipWhitespace(&rest)
      }
      if rest.isEmpty { return count > 0 ? .oneOf(tags) : nil }
      guard let (tag, isWeak) = tag(&rest) else { return nil }
      count += 1
      if allowsWeak || !isWeak { tags.append(tag) }
      skipWhitespace(&rest)
      guard rest.isEmpty || rest.first == UInt8(ascii: ",") else { return nil }
    }
  }

  /// Parses exactly one tag, or returns nil.
  static func tag(_ text: String) -> (tag: ETag, isWeak: Bool)? {
    var rest = Array(text.utf8)[...]
    guard let tag = tag(&rest), rest.isEmpty else { return nil }
    return tag
  }

  private static func tag(_ rest: inout ArraySlice<UInt8>) -> (ETag, isWeak: Bool)? {
    let isWeak = rest.starts(with: "W/".utf8)
    if isWeak { rest = rest.dropFirst(2) }
    guard rest.popFirst() == UInt8(ascii: "\""),
      let end = rest.firstIndex(of: UInt8(ascii: "\"")),
      let text = String(validating: rest[..<end], as: UTF8.self), let tag = ETag(text)
    else { return nil }
    rest = rest[(end + 1)...]
    return (tag, isWeak)
  }

  private static func skipWhitespace(_ rest: inout ArraySlice<UInt8>) {
    rest = rest.drop { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") }
  }
}
