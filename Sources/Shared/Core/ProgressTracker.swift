package import NIOCore
import Synchronization

/// Records when some work last made progress, so that one deadline can bound all of its waits.
package final class ProgressTracker: Sendable {
  /// The tracker of the request that the current task serves, if it has one.
  @TaskLocal package static var current: ProgressTracker?

  private let nanoseconds = Atomic(NIODeadline.now().uptimeNanoseconds)
  private let paused = Atomic(false)
  private let expired = Atomic(false)

  package init() {}

  /// The time of the latest progress, or else of the tracker's creation.
  package var last: NIODeadline { .uptimeNanoseconds(nanoseconds.load(ordering: .relaxed)) }

  /// Whether ``record(at:)`` is ignored, as it is for the calls that poll a lock.
  package var isPaused: Bool {
    get { paused.load(ordering: .relaxed) }
    set { paused.store(newValue, ordering: .relaxed) }
  }

  /// Whether the work has been cancelled for a lack of progress.
  package var isExpired: Bool {
    get { expired.load(ordering: .relaxed) }
    set { expired.store(newValue, ordering: .relaxed) }
  }

  /// Notes progress. An earlier time than ``last`` has no effect.
  package func record(at time: NIODeadline = .now()) {
    if !isPaused { nanoseconds.max(time.uptimeNanoseconds, ordering: .relaxed) }
  }
}
