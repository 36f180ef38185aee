import Core
import FoundationEssentials

extension StringProtocol {
  /// Truncates to `limit` bytes of UTF-8 and appends a note with the number of bytes omitted.
  func truncated(to limit: Int) -> String {
    guard utf8.count > limit else { return String(self) }
    let start = prefix(bytes: limit)
    return "\(start)\n[cut: \(utf8.count - start.utf8.count) more bytes]"
  }
}

extension String {
  /// Wraps the text in a Markdown code fence that the text cannot close.
  func fenced(_ language: String = "") -> String {
    var longest = 0
    var run = 0
    for byte in utf8 {
      run = byte == UInt8(ascii: "`") ? run + 1 : 0
      longest = max(longest, run)
    }
    let fence = String(repeating: "`", count: max(3, longest + 1))
    return "\(fence)\(language)\n\(self)\(utf8.last == UInt8(ascii: "\n") ? "" : "\n")\(fence)"
  }
}

/// A size limit in bytes that several texts share, first come, first served.
struct TextBudget {
  private(set) var bytes: Int

  init(_ bytes: Int) { self.bytes = bytes }

  /// Returns the text truncated to fit, or nil if the budget is used up.
  mutating func take(_ text: some StringProtocol, atMost limit: Int = .max) -> String? {
    guard bytes > 0 else { return text.isEmpty ? "" : nil }
    let part = text.truncated(to: Swift.min(limit, bytes))
    bytes -= part.utf8.count
    return part
  }
}

/// Formats a size such as `12 KB`.
func formatSize(_ bytes: Int) -> String {
  switch bytes {
  case ..<1000: "\(bytes) bytes"
  case ..<1_000_000: "\((bytes + 999) / 1000) KB"
  default: "\((bytes + 999_999) / 1_000_000) MB"
  }
}

/// Formats `1 file` or `2 files`.
func formatCount(_ count: Int, _ noun: String) -> String {
  "\(count) \(noun)\(count == 1 ? "" : "s")"
}

/// Formats seconds since 1970 as `2027-01-31 12:00 UTC`.
func formatTime(_ seconds: Int64) -> String {
  guard (0..<253_402_300_800).contains(seconds) else { return formatTime(nil) }  // 1970 to 9999
  return formatTime(Date(timeIntervalSince1970: Double(seconds)).formatted(.iso8601))
}

/// Formats an RFC 3339 timestamp in UTC as `2027-01-31 12:00 UTC`.
func formatTime(_ time: String?) -> String {
  guard let time, !time.isEmpty else { return "at an unknown time" }
  return time.prefix(16).replacing("T", with: " ").oneLine(to: 16) + " UTC"
}
