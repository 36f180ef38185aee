import Core

/// Removes expired values ahead of the periodic sweep, for writes that find a file store full.
///
/// A store that stays full spends at most a tenth of its time on this.
final class RoomSweeps: Sendable {
  private struct State {
    /// When the next sweep may start; nil while one runs.
    var next: ContinuousClock.Instant? = .now
  }

  /// How long a write waits for a sweep. The sweep of a large store goes on after that.
  private static let patience = Duration.milliseconds(500)

  private let files: BlockingFileStore
  private let state = Observed(State())

  init(_ files: BlockingFileStore) { self.files = files }

  /// Starts a sweep if one is due, and waits briefly for it. Returns whether it started one.
  func sweepIfDue() async -> Bool {
    let start = ContinuousClock.now
    let isDue = state.update { state in
      guard let time = state.next, time <= start else { return false }
      state.next = nil
      return true
    }
    guard isDue else { return false }
    FileThreadPool.sweeps.submit { [files, state] in
      // The periodic sweep reports the same errors.
      if files.mayExpire {
        _ = try? FileSweep(files: files, cancellation: CancellationFlag()).run()
      }
      state.update { $0.next = start + (.now - start) * 10 }
    }
    _ = try? await withDeadline(start + Self.patience) { [state] in
      try await state.first { $0.next }
    }
    return true
  }
}
