import Core

/// A clock for the hedges of a sidecar, on which no sleep ends.
///
/// On the test's own clock, the timer of a hedge would look like a sidecar that has gone to sleep.
struct TimeWithoutHedges: TimeSource {
  let base: any TimeSource

  var now: Duration { base.now }
  var unixMilliseconds: Int { base.unixMilliseconds }

  func sleep(until instant: Duration) async throws { try await WakeupSignal().wait() }
}
