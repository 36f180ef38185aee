import Core

/// A one-time signal to a task in a wait queue.
///
/// The queue's owner decides the outcome under its own lock: a task that is still queued after
/// ``wait(timeout:)`` has timed out or was cancelled.
final class OneShotSignal: Sendable {
  private let channel = AsyncStream.makeStream(of: Void.self)

  func signal() { channel.continuation.finish() }

  /// Returns after the signal, the timeout or the task's cancellation, whichever comes first.
  func wait(timeout: Duration) async {
    try? await withDeadline(.now + timeout) { for await _ in self.channel.stream {} }
  }
}
