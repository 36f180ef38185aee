/// Formats and parses the dates in HTTP headers (RFC 9110, section 5.6.7).
///
/// Times are whole seconds since 1970. Both directions run once per request, so they work on bytes
/// and allocate nothing but the resulting string. `gmtime_r` and `timegm` take a process-wide lock.
package enum HTTPDate {
  /// Starts with the weekday of 1 January 1970.
  private static let weekdays: [StaticString] = [
    "Thursday", "Friday", "Saturday", "Sunday", "Monday", "Tuesday", "Wednesday",
  ]
  fileprivate static let months: [StaticString] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
  ]

  /// Formats a time in the years 0 to 9999 as an IMF-fixdate: `Sun, 06 Nov 1994 08:49:37 GMT`.
  package static func text(_ seconds: Int64) -> String {
    let (days, time) = Int(seconds).dividedRoundingDown(by: 86_400)
    let date = CivilDate(daysSince1970: days)
    return DateBuffer.text("Www, DD Mmm YYYY hh:mm:ss GMT") { text in
      text.write(abbreviation: weekdays[days.dividedRoundingDown(by: 7).remainder], at: 0)
      text.write(date.day, at: 5)
      text.write(abbreviation: months[date.month - 1], at: 8)
      text.write(date.year, digits: 4, at: 12)
      text.write(time: time, at: 17)
    }
  }

  /// Parses an IMF-fixdate or one of the obsolete RFC 850 and `asctime` formats.
  ///
  /// - Parameters:
  ///   - text: The header value, without surrounding whitespace.
  ///   - now: A two-digit year is taken to be at most 50 years after this time.
  /// - Returns: Nil if the text has another format or the date does not exist.
  package static func seconds(parsing text: String, now: Int64 = Int64(SystemTime().unixSeconds))
    -> Int64?
  {
    var text = text
    return text.withUTF8 { bytes -> Int64? in
      var scanner = DateScanner(rest: bytes[...])
      guard let weekday = scanner.abbreviation(in: weekdays) else { return nil }
      if scanner.skip(", ") { return scanner.imfFixdate() }
      if scanner.skip(" ") { return scanner.asctime() }
      guard scanner.skip(weekdays[weekday].bytes.dropFirst(3)), scanner.skip(", ") else {
        return nil
      }
      return scanner.rfc850(now: now)
    }
  }
}

// The parts of a date that follow the weekday.
extension DateScanner {
  /// `06 Nov 1994 08:49:37 GMT`
  fileprivate mutating func imfFixdate() -> Int64? {
    guard let day = number(digits: 2), skip(" "), let month = month(), skip(" "),
      let year = number(digits: 4), skip(" "), let time = time(), skip(" GMT"), rest.isEmpty
    else { return nil }
    return CivilDate(year: year, month: month, day: day).seconds(at: time)
  }

  /// `06-Nov-94 08:49:37 GMT`
  fileprivate mutating func rfc850(now: Int64) -> Int64? {
    guard let day = number(digits: 2), skip("-"), let month = month(), skip("-"),
      let year = number(digits: 2), skip(" "), let time = time(), skip(" GMT"), rest.isEmpty
    else { return nil }
    for century in stride(from: 2200, through: 1900, by: -100) {
      let seconds = CivilDate(year: century + year, month: month, day: day).seconds(at: time)
      if let seconds, seconds <= now + 50 * 31_556_952 { return seconds }
    }
    return nil
  }

  /// `Nov  6 08:49:37 1994`
  fileprivate mutating func asctime() -> Int64? {
    guard let month = month(), skip(" "),
      let day = skip(" ") ? number(digits: 1) : number(digits: 2), skip(" "), let time = time(),
      skip(" "), let year = number(digits: 4), rest.isEmpty
    else { return nil }
    return CivilDate(year: year, month: month, day: day).seconds(at: time)
  }

  /// Reads the first three letters of one of `names`, and returns its index.
  fileprivate mutating func abbreviation(in names: [StaticString]) -> Int? {
    for index in names.indices where skip(names[index].bytes.prefix(3)) { return index }
    return nil
  }

  private mutating func month() -> Int? { abbreviation(in: HTTPDate.months).map { $0 + 1 } }
}
