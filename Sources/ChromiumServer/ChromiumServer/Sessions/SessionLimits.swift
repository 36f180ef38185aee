/// How many sessions there can be, and for how long. Can change while the server runs.
package struct SessionLimits: Sendable, Hashable {
  /// The maximum number of concurrent sessions.
  package var concurrency = 10
  /// Clients that wait for one.
  package var queue = 10
  /// How long they do.
  package var queueTimeout = Duration.seconds(30)
  /// From its begin to its end, whatever happens in it.
  package var sessionTimeout = Duration.seconds(15 * 60)
  /// Without a message in either direction.
  package var idleTimeout = Duration.seconds(5 * 60)
  /// Without anybody who has connected to it.
  package var connectTimeout = Duration.seconds(30)
  /// How long a session outlives its last connection.
  package var reconnectTimeout = Duration.zero

  package init() {}
}
