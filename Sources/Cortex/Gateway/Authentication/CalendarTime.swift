/// Dates and moments of the Gregorian calendar, in UTC.
enum CalendarTime {
  /// Seconds since 1970 at the end of what the text names (RFC 3339): a day, `2027-01-31`, ends when
  /// the next one begins; a moment, `2027-01-31T12:00:00Z`, is its own end. Other time zones and
  /// fractions are not read.
  static func end(parsing text: String) -> Int64? {
    let bytes = Array(text.utf8)
    let isMoment = bytes.count == 20
    guard isMoment || bytes.count == 10 else { return nil }
    let pattern = Array((isMoment ? "0000-00-00T00:00:00Z" : "0000-00-00").utf8)
    for (byte, wanted) in zip(bytes, pattern) {
      let isDigit = (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
      guard wanted == UInt8(ascii: "0") ? isDigit : byte == wanted else { return nil }
    }
    func number(_ range: Range<Int>) -> Int {
      bytes[range].reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
    }
    let (year, month, day) = (number(0..<4), number(5..<7), number(8..<10))
    guard year >= 1970, (1...12).contains(month),
      (1...daysIn(month: month, year: year)).contains(day)
    else { return nil }
    let days = daysSince1970(year, month, day)
    guard isMoment else { return Int64(days + 1) * 86_400 }
    let (hour, minute, second) = (number(11..<13), number(14..<16), number(17..<19))
    guard hour < 24, minute < 60, second < 60 else { return nil }
    return Int64(days) * 86_400 + Int64(hour * 3600 + minute * 60 + second)
  }

  private static func daysIn(month: Int, year: Int) -> Int {
    let next = month == 12 ? (year + 1, 1) : (year, month + 1)
    return daysSince1970(next.0, next.1, 1) - daysSince1970(year, month, 1)
  }

  /// https://howardhinnant.github.io/date_algorithms.html, `days_from_civil`, for years from 0.
  private static func daysSince1970(_ year: Int, _ month: Int, _ day: Int) -> Int {
    let shifted = month <= 2 ? year - 1 : year
    let era = shifted / 400
    let yearOfEra = shifted - era * 400
    let dayOfYear = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1
    let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
    return era * 146_097 + dayOfEra - 719_468
  }
}
