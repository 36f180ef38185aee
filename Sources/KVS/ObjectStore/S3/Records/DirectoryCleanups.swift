import Synchronization

/// The names that SeaweedFS, an S3-compatible server, may still delete as empty directories after
/// this process's deletes.
///
/// After `a/b/c` is deleted, SeaweedFS 4.18 removes `a/b` and `a`. One cleanup cycle later it
/// deletes the name `a` again, even if that is a value by then.
final class DirectoryCleanups: Sendable {
  private struct State {
    var deadlines: [[UInt8]: ContinuousClock.Instant] = [:]
    var nextPruning = ContinuousClock.now
  }

  /// Twice the server's cleanup cycle. Each level of directories can take one cycle.
  private static let delayPerLevel = Duration.seconds(20)

  private let state = Mutex(State())

  /// Records the directories above the parent of a key that is about to be deleted.
  func recordDelete(of key: ObjectKey) {
    let bytes = Array(key.text.utf8)
    let ends = bytes.indices.filter { bytes[$0] == UInt8(ascii: "/") }
    let now = ContinuousClock.now
    state.withLock { state in
      if now >= state.nextPruning {
        state.deadlines = state.deadlines.filter { $0.value > now }
        state.nextPruning = now + Self.delayPerLevel
      }
      for (level, end) in ends.reversed().enumerated().dropFirst() {
        let name = Array(bytes[..<end])
        let deadline = now + Self.delayPerLevel * (level + 2)
        state.deadlines[name] = max(deadline, state.deadlines[name] ?? deadline)
      }
    }
  }

  /// Returns whether the server may still delete a value with this key.
  func isPending(for key: ObjectKey) -> Bool {
    let deadline = state.withLock { $0.deadlines[Array(key.text.utf8)] }
    return deadline.map { ContinuousClock.now < $0 } ?? false
  }
}
