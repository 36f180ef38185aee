/// When a lock whose holder and witness are both silent will be freed. It is only for display.
///
/// Each replica counts from when it first saw the last renewal, which no other process can know. So the one
/// that will be first stores its time, and refusals and `status` show that.
struct FailoverForecast: Sendable, Equatable, Codable {
  /// A later renewal ends the forecast.
  let renewalID: String
  let unixMilliseconds: Int
  /// The ID of the ``Witness`` that will free the lock.
  let author: String

  /// At least a second, because the lock is held until it has been freed.
  func timeLeft(at now: Int) -> Duration {
    .milliseconds(min(max(unixMilliseconds, now + 1000) - now, 86_400_000))
  }
}
