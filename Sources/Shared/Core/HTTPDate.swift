/// Formats and parses the dates in HTTP headers (RFC 9110, section 5.6.7).
///
/// Times are whole seconds since 1970. Both directions run once per request, so they work on bytes
/// and allocate nothing but the resulting string. `gmtime_r` and `timegm` take a process-wide lock.
package enum HTTPDate {
  /// Starts with the weekday of 1 January 1970.
  private static let weekdays: [StaticString] = [
    "Thursday", "Friday", "Saturday", "Sunday", "Monday", "Tuesday", "Wednesday",
  ]
  private static let months: [StaticString] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
  ]

  /// Formats a time in the years 0 to 9999 as an IMF-fixdate: `Sun, 06 Nov 1994 08:49:37 GMT`.
  package static func text(_ seconds: Int64) -> String {
    let (days, time) = Int(seconds).dividedRoundingDown(by: 86_400)
    let date = CivilDate(daysSince1970: days)
    return String(unsafeUninitializedCapacity: 29) { text in
      func write(_ bytes: UnsafeBufferPointer<UInt8>, at offset: Int, count: Int) {
        for index in 0..<count { text[offset + index] = bytes[index] }
      }
      func write(_ number: Int, at offset: Int) {
        text[offset] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: number / 10 % 10)
        text[offset + 1] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: number % 10)
      }
      write(("Www, DD Mmm YYYY hh:mm:ss GMT" as StaticString).bytes, at: 0, count: 29)
      write(weekdays[days.dividedRoundingDown(by: 7).remainder].bytes, at: 0, count: 3)
      write(date.day, at: 5)
      write(months[date.month - 1].bytes, at: 8, count: 3)
      write(date.year / 100, at: 12)
      write(date.year % 100, at: 14)
      write(time / 3600, at: 17)
      write(time / 60 % 60, at: 20)
      write(time % 60, at: 23)
      return 29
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
      var scanner = Scanner(rest: bytes[...])
      guard let weekday = scanner.abbreviation(in: weekdays) else { return nil }
      if scanner.skip(", ") { return scanner.imfFixdate() }
      if scanner.skip(" ") { return scanner.asctime() }
      guard scanner.skip(weekdays[weekday].bytes.dropFirst(3)), scanner.skip(", ") else {
        return nil
      }
      return scanner.rfc850(now: now)
    }
  }

  /// Reads the part of a date that follows the weekday.
  private struct Scanner {
    var rest: Slice<UnsafeBufferPointer<UInt8>>

    /// `06 Nov 1994 08:49:37 GMT`
    mutating func imfFixdate() -> Int64? {
      guard let day = number(digits: 2), skip(" "), let month = month(), skip(" "),
        let year = number(digits: 4), skip(" "), let time = time(), skip(" GMT"), rest.isEmpty
      else { return nil }
      return CivilDate(year: year, month: month, day: day).seconds(at: time)
    }

    /// `06-Nov-94 08:49:37 GMT`
    mutating func rfc850(now: Int64) -> Int64? {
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
    mutating func asctime() -> Int64? {
      guard let month = month(), skip(" "),
        let day = skip(" ") ? number(digits: 1) : number(digits: 2), skip(" "), let time = time(),
        skip(" "), let year = number(digits: 4), rest.isEmpty
      else { return nil }
      return CivilDate(year: year, month: month, day: day).seconds(at: time)
    }

    mutating func skip(_ text: StaticString) -> Bool { skip(text.bytes[...]) }

    mutating func skip(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
      guard rest.starts(with: bytes) else { return false }
      rest = rest.dropFirst(bytes.count)
      return true
    }

    /// Reads the first three letters of one of `names`, and returns its index.
    mutating func abbreviation(in names: [StaticString]) -> Int? {
      for index in names.indices where skip(names[index].bytes.prefix(3)) { return index }
      return nil
    }

    private mutating func month() -> Int? { abbreviation(in: HTTPDate.months).map { $0 + 1 } }

    /// Returns the seconds since midnight. A leap second is allowed.
    private mutating func time() -> Int? {
      guard let hour = number(digits: 2), skip(":"), let minute = number(digits: 2), skip(":"),
        let second = number(digits: 2), hour < 24, minute < 60, second <= 60
      else { return nil }
      return hour * 3600 + minute * 60 + second
    }

    private mutating func number(digits: Int) -> Int? {
      var value = 0
      for _ in 0..<digits {
        guard let byte = rest.popFirst(), byte &- UInt8(ascii: "0") < 10 else { return nil }
        value = value * 10 + Int(byte - UInt8(ascii: "0"))
      }
      return value
    }
  }
}

/// A Gregorian date. An era is a cycle of 400 years or 146,097 days, and 719,468 days lie between 1
/// March of year 0 and 1970. See https://howardhinnant.github.io/date_algorithms.html.
private struct CivilDate {
  let year: Int
  let month: Int
  let day: Int

  /// Returns the seconds since 1970 at a time of day, or nil if the month has no such day.
  func seconds(at time: Int) -> Int64? {
    let days = daysSince1970
    return CivilDate(daysSince1970: days).month == month ? Int64(days * 86_400 + time) : nil
  }

  private var daysSince1970: Int {
    let (era, yearOfEra) = (month <= 2 ? year - 1 : year).dividedRoundingDown(by: 400)
    let monthSinceMarch = month > 2 ? month - 3 : month + 9
    let dayOfYear = (153 * monthSinceMarch + 2) / 5 + day - 1
    let leapDays = yearOfEra / 4 - yearOfEra / 100
    return era * 146_097 + yearOfEra * 365 + leapDays + dayOfYear - 719_468
  }
}

extension CivilDate {
  init(daysSince1970 days: Int) {
    let (era, dayOfEra) = (days + 719_468).dividedRoundingDown(by: 146_097)
    let leapDays = dayOfEra / 1460 - dayOfEra / 36_524 + dayOfEra / 146_096
    let yearOfEra = (dayOfEra - leapDays) / 365
    let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
    let monthSinceMarch = (5 * dayOfYear + 2) / 153
    day = dayOfYear - (153 * monthSinceMarch + 2) / 5 + 1
    month = monthSinceMarch < 10 ? monthSinceMarch + 3 : monthSinceMarch - 9
    year = era * 400 + yearOfEra + (monthSinceMarch < 10 ? 0 : 1)
  }
}

extension Int {
  fileprivate func dividedRoundingDown(by divisor: Int) -> (quotient: Int, remainder: Int) {
    let (quotient, remainder) = quotientAndRemainder(dividingBy: divisor)
    return remainder < 0 ? (quotient - 1, remainder + divisor) : (quotient, remainder)
  }
}

extension StaticString {
  fileprivate var bytes: UnsafeBufferPointer<UInt8> {
    UnsafeBufferPointer(start: utf8Start, count: utf8CodeUnitCount)
  }
}
