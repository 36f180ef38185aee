import Core
import ObjectStore

/// Parses the values of `Range` and `If-Range` (RFC 9110, sections 14.2 and 13.1.5).
enum RangeHeader {
  /// Returns a single byte range. For multiple ranges, other units and invalid syntax it returns
  /// nil, and the whole value is sent, as the RFC allows.
  static func range(_ text: String) -> ByteRangeRequest? {
    let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
    guard parts.count == 2, "bytes".equalsIgnoringCase(parts[0].trimmingBlanks()) else {
      return nil
    }
    let ends = parts[1].trimmingBlanks().split(
      separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
    guard ends.count == 2 else { return nil }
    if ends[0].isEmpty { return number(ends[1]).map { .suffix($0) } }
    guard let first = number(ends[0]) else { return nil }
    if ends[1].isEmpty { return .from(first) }
    guard let last = number(ends[1]), first <= last else { return nil }
    return .closed(first...last)
  }

  /// Parses `If-Range`. A date never matches, so the client gets the whole value: a value can
  /// change twice in one second, which makes a date a weak validator (RFC 9110, section 8.8.2.2).
  static func validator(_ text: String) -> RangeValidator {
    guard let (tag, isWeak) = EntityTagList.tag(text), !isWeak else { return .never }
    return .etag(tag)
  }

  /// Parses decimal digits. An overflow gives `Int.max`, which exceeds the size of any value.
  private static func number(_ text: Substring) -> Int? {
    guard !text.isEmpty, text.utf8.allSatisfy(\.isASCIIDigit) else { return nil }
    return Int(text) ?? .max
  }
}
