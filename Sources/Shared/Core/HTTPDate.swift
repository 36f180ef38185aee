import Glibc

/// Formats and parses the dates in HTTP headers (RFC 9110, section 5.6.7).
///
/// Times are whole seconds since 1970.
package enum HTTPDate {
  private static let weekdays = [
    "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday",
  ]
  private static let months = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
  ]

  /// The current system time.
  package static var now: Int64 {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return Int64(time.tv_sec)
  }

  /// Formats a time in the years 0 to 9999 as an IMF-fixdate: `Sun, 06 Nov 1994 08:49:37 GMT`.
  package static func text(_ seconds: Int64) -> String {
    var time = time_t(seconds)
    var parts = tm()
    gmtime_r(&time, &parts)
    return String(unsafeUninitializedCapacity: 32) { text in
      // The process never sets a locale, so the names are English.
      guard let start = text.baseAddress else { return 0 }
      return strftime(start, text.count, "%a, %d %b %4Y %T GMT", &parts)
    }
  }

  /// Parses an IMF-fixdate or one of the obsolete RFC 850 and `asctime` formats.
  ///
  /// - Parameters:
  ///   - text: The header value, without surrounding whitespace.
  ///   - now: A two-digit year is taken to be at most 50 years after this time.
  /// - Returns: Nil if the text has another format or the date does not exist.
  package static func seconds(parsing text: String, now: Int64 = now) -> Int64? {
    let words = text.split(separator: " ", maxSplits: 7, omittingEmptySubsequences: false)
    func startsWithWeekday(length: Int = 3, suffix: String) -> Bool {
      weekdays.contains { words[0] == $0.prefix(length) + suffix }
    }
    if words.count == 6, startsWithWeekday(suffix: ","), words[5] == "GMT" {
      // Sun, 06 Nov 1994 08:49:37 GMT
      return seconds(number(words[3], digits: 4), words[2], number(words[1]), words[4])
    }
    if words.count == 4, startsWithWeekday(length: .max, suffix: ","), words[3] == "GMT" {
      // Sunday, 06-Nov-94 08:49:37 GMT
      let date = words[1].split(separator: "-", omittingEmptySubsequences: false)
      guard date.count == 3, let year = number(date[2]) else { return nil }
      return [2200, 2100, 2000, 1900].lazy
        .compactMap { seconds($0 + year, date[1], number(date[0]), words[2]) }
        .first { $0 <= now + 50 * 31_556_952 }
    }
    // Sun Nov  6 08:49:37 1994
    guard startsWithWeekday(suffix: ""), words.count == 5 || words.count == 6 && words[2].isEmpty
    else { return nil }
    let day = words.count == 5 ? number(words[2]) : number(words[3], digits: 1)
    return seconds(number(words[words.count - 1], digits: 4), words[1], day, words[words.count - 2])
  }

  private static func seconds(
    _ year: Int32?, _ month: Substring, _ day: Int32?, _ time: Substring
  ) -> Int64? {
    let clock = time.split(separator: ":", omittingEmptySubsequences: false)
    guard let year, let day, let month = months.firstIndex(of: String(month)), clock.count == 3,
      let hour = number(clock[0]), let minute = number(clock[1]), let second = number(clock[2]),
      hour < 24, minute < 60, second <= 60
    else { return nil }
    var parts = tm()
    (parts.tm_year, parts.tm_mon, parts.tm_mday) = (year - 1900, Int32(month), day)
    let midnight = timegm(&parts)
    // `timegm` moves a day that does not exist into another month.
    guard parts.tm_mon == month else { return nil }
    return Int64(midnight) + Int64(hour * 3600 + minute * 60 + second)
  }

  private static func number(_ text: Substring, digits: Int = 2) -> Int32? {
    text.utf8.count == digits && text.first?.isNumber == true ? Int32(text) : nil
  }
}
