import PodContract

/// Tracks how long other clients' lock tokens have been on a minority of Redlock's Redis servers
/// while this process holds the lock on a majority.
///
/// Such a token is left from an earlier holder, or another client is still trying to acquire the
/// lock. Replacing the token in the second case is unsafe: that client already counts this server
/// towards its majority. Every attempt uses a new token, so a token that has been seen for longer
/// than an attempt takes is safe to replace.
struct StrayTokens {
  /// The maximum number of locks. Reaching it clears the history, which only delays a replacement.
  private static let capacity = 10_000

  private var firstSeen: [NamespacedKey: [Token: Duration]] = [:]

  /// Records the tokens that one renewal of the lock saw, and forgets the ones that have
  /// disappeared.
  ///
  /// - Parameters:
  ///   - start: The time before the requests were sent.
  ///   - now: The time after the responses arrived.
  /// - Returns: The tokens that were first seen at least `minimumAge` before `start`.
  mutating func observe(
    _ tokens: Set<Token>, of key: NamespacedKey, start: Duration, now: Duration,
    minimumAge: Duration
  ) -> Set<Token> {
    if tokens.isEmpty {
      forget(key)
      return []
    }
    let previouslySeenAt = firstSeen[key] ?? [:]
    if previouslySeenAt.isEmpty, firstSeen.count >= Self.capacity { firstSeen.removeAll() }
    firstSeen[key] = Dictionary(
      uniqueKeysWithValues: tokens.map { ($0, previouslySeenAt[$0] ?? now) })
    return tokens.filter { previouslySeenAt[$0].map { start - $0 >= minimumAge } ?? false }
  }

  mutating func forget(_ key: NamespacedKey) { firstSeen[key] = nil }
}
