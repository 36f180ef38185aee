/// A Gregorian date. An era is a cycle of 400 years or 146,097 days, and 719,468 days lie between 1
/// March of year 0 and 1970. See https://howardhinnant.github.io/date_algorithms.html.
struct CivilDate {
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
  func dividedRoundingDown(by divisor: Int) -> (quotient: Int, remainder: Int) {
    let (quotient, remainder) = quotientAndRemainder(dividingBy: divisor)
    return remainder < 0 ? (quotient - 1, remainder + divisor) : (quotient, remainder)
  }
}
