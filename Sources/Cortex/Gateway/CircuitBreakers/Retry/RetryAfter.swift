import Core

/// What a server says of when to come back.
package enum RetryAfter {
  /// Reads `Retry-After` (RFC 9110, section 10.2.3: seconds, or a date), with a fraction too, as
  /// some providers send it; or `retry-after-ms`, which some send besides, and which goes first.
  ///
  /// - Parameter now: in seconds since 1970.
  /// - Returns: not negative, and at most a day; nil if neither can be read.
  package static func duration(
    field: String?, milliseconds: String? = nil, now: Int64 = HTTPDate.now
  ) -> Duration? {
    if let milliseconds, let number = number(milliseconds) {
      return .seconds(min(number / 1000, longest))
    }
    guard let field else { return nil }
    if let seconds = number(field) { return .seconds(min(seconds, longest)) }
    return HTTPDate.seconds(parsing: trimmed(field), now: now)
      .map { .seconds(min(max(Double($0) - Double(now), 0), longest)) }
  }

  private static let longest = 86_400.0

  /// Digits, perhaps with a fraction.
  private static func number(_ text: String) -> Double? {
    let text = trimmed(text)
    guard !text.isEmpty, text.utf8.count <= 32,
      text.utf8.allSatisfy({ (0x30...0x39).contains($0) || $0 == 0x2e })
    else { return nil }
    return Double(text)
  }

  private static func trimmed(_ text: String) -> String {
    func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
    let front = text.utf8.drop(while: isSpace)
    return String(decoding: front.reversed().drop(while: isSpace).reversed(), as: UTF8.self)
  }
}
