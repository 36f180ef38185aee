import Synchronization

/// Tokens of attempts that this process gives back.
///
/// One whose answer was lost may have been granted all the same, and stands on the servers until the
/// release that follows it has come through. Who finds it there must not go on with it: that release
/// would then take the lock from under a running application.
final class AbandonedTokens: Sendable {
  /// Longer than a release may be under way: Linux goes on sending what was written to a connection
  /// for some 100 s after that was closed, more over slow links (`tcp_orphan_retries` in tcp(7)).
  private static let lifetime = Duration.seconds(240)

  private let since = Mutex<[Token: Duration]>([:])

  func add(_ token: Token, now: Duration) {
    since.withLock { since in
      since = since.filter { now - $0.value < Self.lifetime }
      since[token] = now
    }
  }

  func contains(_ token: Token, now: Duration) -> Bool {
    since.withLock { $0[token].map { now - $0 < Self.lifetime } ?? false }
  }
}
