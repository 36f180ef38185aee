package import Redis

/// The connection to one Redis server, as the stores use it. Programs use `RedisClient`, which
/// describes the members, and the simulator a network of its own.
///
/// Commands run in the order in which they were sent, unless the connection was replaced in
/// between.
package protocol RedisConnection: Sendable {
  var address: RedisAddress { get }
  var requirement: ServerRequirement { get }
  /// The current or most recent period in which the server was unavailable.
  var recentOutage: Outage? { get }

  func runUntilCancelled() async
  func send(_ command: RESPCommand, timeout: Duration) async throws(RedisError) -> RESPValue
  func evaluate(
    _ script: RedisScript, keys: [String], arguments: [RESPArgument], timeout: Duration
  ) async throws(RedisError) -> RESPValue
  func consume(list: String, _ body: @escaping @Sendable () -> Void) async
}

extension RedisClient: RedisConnection {
  package var recentOutage: Coordination.Outage? {
    lastOutage.map { .init(duration: $0.duration, endedAgo: .now - $0.end) }
  }
}
