import NIOCore

/// A ``RedisClient``'s connection after the handshake (login and database selection).
struct RedisSession: Sendable {
  /// How a connection ended.
  struct End: Sendable {
    let reason: RedisError
    /// The number of replies received.
    let replyCount: Int
  }

  let channel: any Channel
  let version: RESPVersion
  /// Never fails.
  let closed: EventLoopFuture<End>
}
