/// What a ``RedisClient`` requires of its server. It checks this for each new connection.
package enum ServerRequirement: Sendable, Hashable {
  /// Any server, even a replica.
  case none
  /// A primary that is not part of a cluster. When it becomes a replica, the client connects to the
  /// same name again, and so follows a failover.
  case primary
  /// A primary that has not been promoted from a replica, which may have missed writes.
  ///
  /// `INFO` shows a promotion. A server that forbids it is accepted, unless `needsProof` is set. The
  /// client sets that once it has found a replica at the address.
  case originalPrimary(needsProof: Bool = false)

  /// The error code for a replica, which is Redis's own.
  static let replicaCode = "READONLY"

  /// Returns why the server that has sent this reply to `HELLO` must not be used.
  func refusal(hello: RESPValue) -> (code: String, message: String)? {
    guard self != .none else { return nil }
    switch (hello["mode"]?.string, hello["role"]?.string) {
    case ("cluster", _): return ("CLUSTER", "the server is in cluster mode")
    case ("sentinel", _): return ("SENTINEL", "the server is a Sentinel")
    case (_, "replica"): return (Self.replicaCode, "the server is a replica")
    default: return nil
    }
  }

  /// Returns why the server that has sent this reply to `INFO replication` must not be used.
  ///
  /// A promoted server keeps its primary's replication ID until it has had no replica for
  /// `repl-backlog-ttl`.
  func refusal(replication: RESPValue) -> (code: String, message: String)? {
    let lines = (replication.string ?? "").split(whereSeparator: \.isNewline)
    if let line = lines.first(where: { $0.hasPrefix("master_replid2:") }) {
      let wasPromoted = line.drop { $0 != ":" }.dropFirst().contains { $0 != "0" }
      return wasPromoted ? ("PROMOTED", "the server was promoted from a replica") : nil
    }
    if let code = replication.errorCode, code != "NOPERM", code != "ERR" {
      return (code, "INFO was refused: \(code)")
    }
    guard self == .originalPrimary(needsProof: true) else { return nil }
    return ("PROMOTED", "the server may have been promoted from a replica, and forbids INFO")
  }
}

extension RESPValue {
  /// Whether this is a replica's refusal. Redis 6 wraps it if it occurs in a script.
  var isReplicaError: Bool {
    guard let error else { return false }
    return error.hasPrefix("READONLY ") || error.hasPrefix("MASTERDOWN ")
      || error.contains(": -READONLY ")
  }
}
