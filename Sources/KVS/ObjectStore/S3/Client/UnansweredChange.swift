import Synchronization

/// Whether a request that was sent under a lock got no answer, and so may still take effect.
final class UnansweredChange: Sendable {
  /// Returns whether the bucket shows that the request has taken effect.
  typealias Check = @Sendable () async throws -> Bool

  /// The change under the lock that the current task holds.
  @TaskLocal static var current: UnansweredChange?

  private let check = Mutex<Check?>(nil)

  var isPending: Bool { check.withLock { $0 != nil } }

  /// Notes an attempt that may still reach the server.
  func begin(until hasTakenEffect: @escaping Check) { check.withLock { $0 = hasTakenEffect } }

  /// Notes that the attempt can no longer take effect.
  func end() { check.withLock { $0 = nil } }

  /// Ends ``isPending`` if the request has taken effect, because it cannot do so again.
  func verify() async {
    guard let hasTakenEffect = check.withLock({ $0 }) else { return }
    if (try? await hasTakenEffect()) == true { end() }
  }
}
