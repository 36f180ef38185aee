import Synchronization

/// Whether a request that was sent under a lock got no answer, and so may still take effect.
final class UnansweredChange: Sendable {
  /// Returns whether the bucket shows that the request has taken effect.
  typealias Check = @Sendable () async throws -> Bool

  /// The change under the lock that the current task holds.
  @TaskLocal static var current: UnansweredChange?

  private struct State {
    var check: Check?
    var wasRepeated = false
    var isInBucket = true
  }

  private let state = Mutex(State())

  var isPending: Bool { state.withLock { $0.check != nil || $0.wasRepeated } }

  /// Whether other replicas see the lock. A full server stores none for a delete.
  var isInBucket: Bool {
    get { state.withLock { $0.isInBucket } }
    set { state.withLock { $0.isInBucket = newValue } }
  }

  /// Notes an attempt that may still reach the server.
  func begin(until hasTakenEffect: @escaping Check) { state.withLock { $0.check = hasTakenEffect } }

  /// Notes that a further attempt may have been applied. The bucket can then no longer show what
  /// has become of the unanswered one, so the change is pending until the lock expires.
  func noteRepeat() { state.withLock { $0.wasRepeated = true } }

  /// Notes that the bucket shows the effect of an attempt.
  func end() { state.withLock { $0.check = nil } }

  /// Ends ``isPending`` if the only attempt has taken effect, because it cannot do so again.
  func verify() async {
    guard let hasTakenEffect = state.withLock({ $0.wasRepeated ? nil : $0.check }) else { return }
    if (try? await hasTakenEffect()) == true { end() }
  }
}
