import HTTPClient
import NIOCore
import NIOPosix
import Synchronization

/// Closes a response of the bucket once it has waited for its reader for about a second in total.
///
/// MinIO makes a change wait until all responses for its object have ended. The reader may pause at
/// any point, so a timer has to look.
final class SlowReaderWatch: Sendable {
  /// The buffers toward the client take a value of up to this many bytes at once.
  static let smallBytes = 256 << 10

  private static let interval = TimeAmount.milliseconds(100)
  private static let maximumIdleSamples = 10

  private struct State {
    /// Nil while the reader waits for the bucket.
    var idleStream: HTTPUpstreamResponse?
    var idleSamples = 0
    var timer: RepeatedTask?

    var isSlow: Bool { idleSamples >= SlowReaderWatch.maximumIdleSamples }
  }

  private let state: Mutex<State>

  /// Begins to watch. The caller must call ``stop()``.
  init(_ stream: HTTPUpstreamResponse) {
    state = Mutex(State(idleStream: stream))
    let timer = MultiThreadedEventLoopGroup.singleton.any().scheduleRepeatedTask(
      initialDelay: Self.interval, delay: Self.interval
    ) { [self] _ in sample() }
    state.withLock { $0.timer = timer }
  }

  /// Notes that the reader wants the next bytes. Returns false if the response has been closed.
  func beginRead() -> Bool {
    state.withLock { state in
      state.idleStream = nil
      return !state.isSlow
    }
  }

  func endRead(of stream: HTTPUpstreamResponse?) { state.withLock { $0.idleStream = stream } }

  func stop() { state.withLock { $0.timer.take() }?.cancel() }

  private func sample() {
    let stream = state.withLock { state -> HTTPUpstreamResponse? in
      if state.idleStream != nil { state.idleSamples += 1 }
      return state.isSlow ? state.idleStream.take() : nil
    }
    guard let stream else { return }
    stream.close()
    stop()
  }
}
