/// An event in a stored state, such as a renewal, whose age each process measures on its own
/// monotonic clock.
///
/// Only the ID is stored. A process counts from when it first saw that ID, which is never before
/// the event. So an entry can expire late but never early, and no two clocks are ever compared.
struct Timestamp: Sendable, Equatable, Codable {
  /// `<Unix milliseconds>-<random>`. The time of day is only for display.
  let id: String
  /// When this process first saw the event, on its `TimeSource`.
  let observedAt: Duration

  /// Creates a new event.
  init(_ context: ChangeContext) {
    id = "\(context.unixMilliseconds)-\(String(UInt64.random(in: 0 ... .max), radix: 36))"
    observedAt = context.now
  }

  /// The event that `earlier` became when its time of day was moved forward.
  init(_ earlier: Timestamp, movedTo unixMilliseconds: Int, observer: TimestampObserver) {
    id = "\(unixMilliseconds)\(earlier.id.drop { $0 != "-" })"
    observedAt = observer.observe(id)
  }

  /// Needs a ``TimestampObserver`` in the decoder's `userInfo`.
  init(from decoder: any Decoder) throws {
    id = try decoder.singleValueContainer().decode(String.self)
    guard
      let observer = TimestampObserver.key.flatMap({ decoder.userInfo[$0] as? TimestampObserver })
    else {
      throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "no observer"))
    }
    observedAt = observer.observe(id)
  }

  func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(id)
  }

  static func == (left: Timestamp, right: Timestamp) -> Bool { left.id == right.id }

  /// The writer's time of day, at most in the year 9999.
  static func unixMilliseconds(of id: String) -> Int {
    min(Int(id.prefix { $0 != "-" }) ?? 0, 253_402_300_799_000)
  }
}
