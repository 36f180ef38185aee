import Core
import Synchronization

/// A clock that a test advances manually.
///
/// `settle()` waits until the code under test is asleep. Advancing only then makes tests
/// independent of the machine's speed.
package final class ManualTime: TimeSource {
  /// What happens without a call to `advance`.
  package enum Mode: Sendable {
    /// The clock stands still, and a sleep ends only when the clock is advanced far enough.
    case manual
    /// Like `manual`, but a sleep of up to a second is a pause between two attempts and takes real
    /// time. Retry loops keep running, and no deadline expires by itself.
    case stopped
    /// The clock also runs with the system's, and every sleep takes real time.
    case running
    /// A sleep ends at once. It advances the clock by its duration, or by `atLeast` if that is more.
    case skipping(atLeast: Duration = .zero)
  }

  private struct State {
    var now: Duration
    var sleepers: [Int: (until: Duration, wake: CheckedContinuation<Void, any Error>)] = [:]
    var watchers: [(count: Int, resume: CheckedContinuation<Void, Never>)] = []
    var last = 0
  }

  private let mode: Mode
  /// The Unix time at which `now` is zero.
  private let epoch: Duration
  private let state: Mutex<State>
  private let recordedPauses = Observed<[Duration]>([])

  /// - Parameters:
  ///   - now: The first instant. A running clock adds the system's time to it.
  ///   - unixSeconds: The time of day at that instant. It advances with the clock.
  ///   - mode: What happens without a call to `advance`.
  package init(
    _ now: Duration = .seconds(1000), unixSeconds: Int = 1_750_000_000, mode: Mode = .manual
  ) {
    self.mode = mode
    epoch = .seconds(unixSeconds) - now
    state = Mutex(State(now: now))
  }

  /// Creates a clock that starts at the current instant of ``SystemTime``.
  package convenience init(_ mode: Mode) {
    if case .running = mode {
      self.init(.zero, mode: mode)
    } else {
      self.init(SystemTime().now, mode: mode)
    }
  }

  package var now: Duration {
    let now = state.withLock { $0.now }
    if case .running = mode { return now + SystemTime().now }
    return now
  }

  package var unixMilliseconds: Int { Int((epoch + now).attoseconds / 1_000_000_000_000_000) }

  /// When the next sleeper wakes up.
  package var nextAlarm: Duration? { state.withLock { $0.sleepers.values.map(\.until).min() } }

  /// The durations of the sleeps that a stopped or skipping clock ended by itself.
  package var pauses: [Duration] { recordedPauses.current }

  /// Waits until ``pauses`` is not empty.
  package func waitForPause() async throws {
    try await recordedPauses.first { $0.isEmpty ? nil : () }
  }

  package func sleep(until instant: Duration) async throws {
    let duration = instant - now
    switch mode {
    case .running:
      try await Task.sleep(for: duration)
    case .stopped where duration <= .seconds(1):
      recordedPauses.update { $0.append(duration) }
      try await Task.sleep(for: duration)
    case .skipping(let minimum):
      try Task.checkCancellation()
      advance(by: max(duration, minimum))
      recordedPauses.update { $0.append(duration) }
    case .manual, .stopped:
      try await waitForAdvance(to: instant)
    }
  }

  private func waitForAdvance(to instant: Duration) async throws {
    let id = state.withLock { state in
      state.last += 1
      return state.last
    }
    try await withTaskCancellationHandler {
      try await withCheckedThrowingContinuation { continuation in
        let (isOver, watchers) = state.withLock { state in
          if Task.isCancelled || instant <= state.now {
            return (true, [CheckedContinuation<Void, Never>]())
          }
          state.sleepers[id] = (instant, continuation)
          let satisfied = state.watchers.filter { $0.count <= state.sleepers.count }
          state.watchers.removeAll { $0.count <= state.sleepers.count }
          return (false, satisfied.map(\.resume))
        }
        for watcher in watchers { watcher.resume() }
        guard isOver else { return }
        if Task.isCancelled {
          continuation.resume(throwing: CancellationError())
        } else {
          continuation.resume()
        }
      }
    } onCancel: {
      state.withLock { $0.sleepers.removeValue(forKey: id) }?.wake.resume(
        throwing: CancellationError())
    }
  }

  /// Waits until that many tasks sleep.
  package func settle(_ count: Int = 1) async {
    await withCheckedContinuation { continuation in
      let isSettled = state.withLock { state in
        if state.sleepers.count >= count { return true }
        state.watchers.append((count, continuation))
        return false
      }
      if isSettled { continuation.resume() }
    }
  }

  /// Moves the clock forward to `instant`, unless it is already later.
  package func advance(to instant: Duration) { advance { max($0, instant) } }

  /// Moves the clock by `duration`. A negative duration sets it back.
  package func advance(by duration: Duration) { advance { $0 + duration } }

  /// Wakes every sleeper that is due.
  private func advance(_ move: (Duration) -> Duration) {
    let due = state.withLock { state in
      state.now = move(state.now)
      let due = state.sleepers.filter { $0.value.until <= state.now }
      for id in due.keys { state.sleepers[id] = nil }
      return due.values.sorted { $0.until < $1.until }.map(\.wake)
    }
    for wake in due { wake.resume() }
  }

  /// Waits for a sleep and ends it, `steps` times.
  package func step(_ steps: Int = 1) async {
    for _ in 0..<steps {
      await settle()
      if let alarm = nextAlarm { advance(to: alarm) }
    }
    await settle()
  }
}
