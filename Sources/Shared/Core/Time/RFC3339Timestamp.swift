/// Formats and parses times as RFC 3339 in UTC: `2026-11-21T09:00:00.123Z`.
///
/// A listing has a time for each key, and Foundation's formatter would cost more than the rest of it.
package enum RFC3339Timestamp {
  /// The Unix times of the years 0 to 9999. Any other is written as the nearest of these.
  private static let range = -62_167_219_200...253_402_300_799

  /// - Parameter unixMilliseconds: The Unix time; not negative.
  package static func text(unixMilliseconds: Int) -> String {
    text(seconds: unixMilliseconds / 1000, milliseconds: unixMilliseconds % 1000)
  }

  /// - Parameters:
  ///   - seconds: The Unix time.
  ///   - milliseconds: From 0 to 999.
  package static func text(seconds: Int, milliseconds: Int) -> String {
    DateBuffer.text("YYYY-MM-DDThh:mm:ss.fffZ") { text in
      write(seconds, to: text)
      text.write(max(milliseconds, 0), digits: 3, at: 20)
    }
  }

  /// Returns a Unix time without a fraction, as Kubernetes writes it.
  package static func text(seconds: Int) -> String {
    DateBuffer.text("YYYY-MM-DDThh:mm:ssZ") { write(seconds, to: $0) }
  }

  /// Returns the Unix time without the fraction, or nil unless the text is a valid time that ends in `Z`.
  package static func seconds(parsing text: String) -> Int64? {
    var text = text
    return text.withUTF8 { bytes -> Int64? in
      var scanner = DateScanner(rest: bytes[...])
      guard let year = scanner.number(digits: 4), scanner.skip("-"),
        let month = scanner.number(digits: 2), scanner.skip("-"),
        let day = scanner.number(digits: 2), scanner.skip("T"), let time = scanner.time()
      else { return nil }
      if scanner.skip(".") {
        guard scanner.rest.first?.isASCIIDigit == true else { return nil }
        scanner.rest = scanner.rest.drop { $0.isASCIIDigit }
      }
      guard scanner.skip("Z"), scanner.rest.isEmpty else { return nil }
      return CivilDate(year: year, month: month, day: day).seconds(at: time)
    }
  }

  private static func write(_ seconds: Int, to text: DateBuffer) {
    let (days, time) = min(max(seconds, range.lowerBound), range.upperBound)
      .dividedRoundingDown(by: 86_400)
    let date = CivilDate(daysSince1970: days)
    text.write(date.year, digits: 4, at: 0)
    text.write(date.month, at: 5)
    text.write(date.day, at: 8)
    text.write(time: time, at: 11)
  }
}
