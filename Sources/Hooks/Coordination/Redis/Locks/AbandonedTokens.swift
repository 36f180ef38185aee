import PodContract
import Synchronization

/// The tokens of failed attempts to acquire a Redis lock, which this process is releasing.
///
/// An attempt whose response was lost may have been granted, and stays on the servers until its
/// release arrives. A sidecar that finds such a token must not adopt it, because the release would
/// then remove the lock from a running application.
final class AbandonedTokens: Sendable {
  /// Longer than a release can be in flight. Linux keeps sending data for about 100 s after a
  /// connection is closed, and longer on slow links (`tcp_orphan_retries` in tcp(7)).
  private static let retention = Duration.seconds(240)

  private let abandonedAt = Mutex<[Token: Duration]>([:])

  func add(_ token: Token, now: Duration) {
    abandonedAt.withLock { abandonedAt in
      abandonedAt = abandonedAt.filter { now - $0.value < Self.retention }
      abandonedAt[token] = now
    }
  }

  func contains(_ token: Token, now: Duration) -> Bool {
    abandonedAt.withLock { $0[token].map { now - $0 < Self.retention } ?? false }
  }
}
