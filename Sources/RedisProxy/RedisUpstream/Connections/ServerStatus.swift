package import Redis

/// A Redis server's replication state, from its reply to `INFO`, `ROLE` or `HELLO`.
package struct ServerStatus: Hashable, Sendable {
  package enum Role: Hashable, Sendable { case primary, replica }

  /// The state of a replica's link to its primary.
  package enum Link: Hashable, Sendable {
    /// Connected, or not reported.
    case up
    /// Disconnected; `seconds` is nil if the duration is not reported.
    case down(seconds: Int64?)
    /// Never connected since the server started, so the replica may be empty.
    case neverUp
  }

  package var role: Role
  package var link = Link.up
  /// `master_replid`; only `INFO` reports this and the following properties.
  package var replicationID: String?
  /// `master_replid2`: the replication ID that the server had before it became a primary.
  package var previousReplicationID: String?
  package var connectedReplicas: Int64 = 0
  package var offset: Int64 = 0
  /// False if the server process is known never to have been a replica.
  package var hasReplicated = true

  /// Whether this server is a former replica of `other` that has been promoted.
  ///
  /// A server that restarts as a primary from a snapshot also inherits the snapshot's replication
  /// ID. Its data is old, so it does not count.
  package func wasPromoted(from other: ServerStatus) -> Bool {
    hasReplicated && previousReplicationID != nil && previousReplicationID == other.replicationID
  }

  /// The `name:value` lines of a reply to `INFO`.
  package static func fields(of reply: RESPValue) -> [String: String] {
    var fields: [String: String] = [:]
    for line in (reply.string ?? "").split(whereSeparator: \.isNewline) {
      let parts = line.split(separator: ":", maxSplits: 1)
      if parts.count == 2 { fields[String(parts[0])] = String(parts[1]) }
    }
    return fields
  }
}

extension ServerStatus {
  /// Parses the reply to any ``StatusQuery``. Returns nil if the reply has no role.
  package init?(_ reply: RESPValue) {
    let info = Self.fields(of: reply)
    switch info["role"] ?? reply["role"]?.string ?? reply.array?.first?.string ?? "" {
    case "master": self.init(role: .primary)
    case "slave", "replica": self.init(role: .replica)
    default: return nil
    }
    // https://redis.io/docs/latest/commands/role: slave, host, port, link state, offset.
    if let parts = reply.array, parts.count > 3, parts[0].string == "slave",
      parts[3].string != "connected"
    {
      link = .down(seconds: nil)
    }
    if info["master_link_status"] == "down" {
      let seconds = info["master_link_down_since_seconds"].flatMap { Int64($0) }
      link = seconds == -1 ? .neverUp : .down(seconds: seconds)
    }
    replicationID = info["master_replid"]
    if let previous = info["master_replid2"], previous.contains(where: { $0 != "0" }) {
      previousReplicationID = previous
    }
    connectedReplicas = info["connected_slaves"].flatMap { Int64($0) } ?? 0
    offset = info["master_repl_offset"].flatMap { Int64($0) } ?? 0
  }
}

/// The commands that report a server's role, from the most to the least informative.
///
/// `INFO` and `ROLE` are in the ACL category `@dangerous`. Every user may run `HELLO`.
package enum StatusQuery: Sendable {
  case info, role, hello

  package var command: RESPCommand {
    switch self {
    case .info: RESPCommand("INFO", "replication")
    case .role: RESPCommand("ROLE")
    case .hello: RESPCommand("HELLO")
    }
  }

  /// The query to use instead, if `reply` says that this one is forbidden or disabled.
  package func fallback(after reply: RESPValue) -> StatusQuery? {
    guard reply.isCommandRefusal else { return nil }
    switch self {
    case .info: return .role
    case .role: return .hello
    case .hello: return nil
    }
  }
}

extension RESPValue {
  /// Whether this is the error for a command that the user may not run or that is disabled.
  package var isCommandRefusal: Bool {
    errorCode == "NOPERM" || error?.hasPrefix("ERR unknown command") == true
  }
}
