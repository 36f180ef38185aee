import Core
import NIOCore

/// Passes a task's cancellation to code that runs on a pool thread, and that code's progress back.
final class CancellationFlag: Sendable {
  let progress = ProgressTracker()

  func cancel() { progress.isExpired = true }

  /// Throws `cancelled` if the flag is set.
  func check() throws(ObjectStoreError) {
    if progress.isExpired { throw .cancelled }
    progress.record()
  }
}
