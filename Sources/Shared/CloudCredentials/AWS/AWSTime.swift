import Core
import FoundationEssentials

/// Converts between seconds since 1970 and the time formats of AWS.
package enum AWSTime {
  private static let basicFormat = Date.ISO8601FormatStyle(
    dateSeparator: .omitted, timeSeparator: .omitted)

  /// Formats a time for the `x-amz-date` header: `20150830T123600Z`.
  static func timestamp(_ seconds: Int64) -> String {
    basicFormat.format(Date(timeIntervalSince1970: Double(seconds)))
  }

  /// Parses a header such as `Sun, 06 Nov 1994 08:49:37 GMT`, but not the obsolete date formats.
  package static func seconds(httpDate text: String) -> Int64? {
    text.utf8.count == 29 ? HTTPDate.seconds(parsing: text) : nil
  }
}
