/// The limits on the number and duration of clients' browser sessions. They can change at run time.
package struct SessionLimits: Sendable, Hashable {
  /// The maximum number of concurrent sessions.
  package var concurrency = 10
  /// The maximum number of queued clients.
  package var queue = 10
  /// How long a client may stay queued.
  package var queueTimeout = Duration.seconds(30)
  /// The maximum duration of a session, regardless of activity.
  package var sessionTimeout = Duration.seconds(15 * 60)
  /// How long a session may go without a message in either direction.
  package var idleTimeout = Duration.seconds(5 * 60)
  /// How long a new session waits for its first connection.
  package var connectTimeout = Duration.seconds(30)
  /// How long a session outlives its last connection.
  package var reconnectTimeout = Duration.zero

  package init() {}
}
