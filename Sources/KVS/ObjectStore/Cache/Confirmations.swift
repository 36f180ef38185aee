package import Core
import Synchronization

/// Remembers when a store last confirmed something, such as a copy. What is forgotten is only
/// confirmed again.
package final class Confirmations<Subject: Hashable>: Sendable {
  private struct State {
    /// Indexed by the hash of a subject, which is much smaller than a key.
    var times: [Int: Duration] = [:]
    var forgottenAt: Duration?
  }

  /// Bounds the memory to about 6 MiB.
  private let capacity = 190_000
  private let maximumAge: Duration
  private let clock: any TimeSource
  private let state = Mutex(State())

  /// - Parameter maximumAge: How long a confirmation lasts.
  package init(maximumAge: Duration, clock: any TimeSource) {
    self.maximumAge = maximumAge
    self.clock = clock
  }

  /// Returns when a subject was confirmed, or nil unless that still lasts.
  package func time(of subject: Subject) -> Duration? {
    let time = state.withLock { [hash = subject.hashValue] in $0.times[hash] }
    return time.flatMap { clock.now - $0 < maximumAge ? $0 : nil }
  }

  /// - Parameter time: When the request to the store began.
  package func confirm(_ subject: Subject, at time: Duration) {
    guard maximumAge > .zero else { return }
    state.withLock { [hash = subject.hashValue] state in
      if state.times.count >= capacity { state = State(forgottenAt: clock.now) }
      if let forgottenAt = state.forgottenAt, time <= forgottenAt { return }
      state.times[hash] = time
    }
  }

  /// Forgets all confirmations, also those of requests that are still in flight.
  package func forgetAll() { state.withLock { $0 = State(forgottenAt: clock.now) } }
}
