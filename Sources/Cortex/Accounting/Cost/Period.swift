import FoundationEssentials
import Synchronization

/// One calendar day or month in UTC.
struct Period: Sendable, Hashable {
  enum Length: String, CaseIterable, Decodable, Sendable {
    case day, month

    /// The duration of the longest such period.
    var maximum: Duration { .seconds(self == .day ? 86_400 : 31 * 86_400) }
    /// How long the spend of a period is kept after its last charge.
    var retention: Duration { .seconds((self == .day ? 62 : 366) * 86_400) }
  }

  /// The latest day that was named. Formatting a date would otherwise cost more than a charge.
  private static let latest = Mutex((day: Int64.min, name: ""))

  let length: Length
  /// `2027-01-31` or `2027-01`.
  let name: String

  /// - Parameter time: Unix seconds.
  init(_ length: Length, containing time: Int64) {
    let day = Self.latest.withLock { latest in
      if latest.day != time / 86_400 {
        let timestamp = Date.ISO8601FormatStyle().format(Date(timeIntervalSince1970: Double(time)))
        latest = (time / 86_400, String(timestamp.prefix(10)))
      }
      return latest.name
    }
    self.length = length
    name = length == .day ? day : String(Substring(day.utf8.prefix(7)))
  }

  /// Parses a period's name, or `day` or `month` for the one that contains `now`.
  init?(parsing text: String, now: Int64) {
    if let length = Length(rawValue: text) {
      self.init(length, containing: now)
    } else if text.utf8.count <= 10, let end = APIKeysReader.unixTime(endOf: text) {
      self.init(.day, containing: end - 1)
    } else if text.utf8.count == 7, let end = APIKeysReader.unixTime(endOf: text + "-01") {
      self.init(.month, containing: end - 1)
    } else {
      return nil
    }
  }

  /// The month before the one in which this period lies.
  var previousMonth: Period {
    let secondDay = APIKeysReader.unixTime(endOf: "\(name.prefix(7))-01") ?? 0
    return Period(.month, containing: max(secondDay - 2 * 86_400, 0))
  }

  /// The days of the month in which this period lies.
  var daysOfMonth: [Period] {
    (1...31).compactMap { Period(parsing: "\(name.prefix(7))-\($0 < 10 ? "0" : "")\($0)", now: 0) }
  }

  /// The Unix time at which the period that contains `time` ends.
  static func end(of length: Length, containing time: Int64) -> Int64 {
    let period = Period(length, containing: time)
    var midnight = time - time % 86_400
    while Period(length, containing: midnight) == period { midnight += 86_400 }
    return midnight
  }
}
