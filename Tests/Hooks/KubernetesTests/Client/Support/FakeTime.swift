import Kubernetes
import Synchronization

/// A clock on which only sleeping takes time.
final class FakeTime: Sendable {
  private let state = Mutex<(now: Duration, sleeps: [Duration])>((.seconds(1000), []))

  var sleeps: [Duration] { state.withLock { $0.sleeps } }

  func advance(by duration: Duration) { state.withLock { $0.now += duration } }

  var time: WatchTime {
    WatchTime(
      now: { self.state.withLock { $0.now } },
      sleep: { duration in
        try Task.checkCancellation()
        self.state.withLock { state in
          state.now += duration
          state.sleeps.append(duration)
        }
      })
  }
}
