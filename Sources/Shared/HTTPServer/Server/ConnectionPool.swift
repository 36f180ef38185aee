/// A limited number of connections, which groups of clients share.
///
/// A new connection always gets in. If the pool is full, the largest group loses a connection, so
/// no group can take room from a smaller one. A client at its own limit loses one of its own.
struct ConnectionPool<Connection: AnyObject & Sendable>: Sendable {
  private struct Member {
    let connection: Connection
    let client: String
    /// Lower for a connection that was added earlier.
    let order: Int
  }

  private let limit: Int
  private let limitPerClient: Int
  /// The members of each group, oldest first.
  private var groups: [String: [Member]] = [:]
  private var groupNames: [ObjectIdentifier: String] = [:]
  private var additions = 0

  init(limit: Int, limitPerClient: Int = .max) {
    self.limit = limit
    self.limitPerClient = limitPerClient
  }

  /// Adds a connection that is not in the pool.
  ///
  /// - Parameters:
  ///   - connection: The new connection.
  ///   - group: Whose share it counts toward.
  ///   - client: The client in that group.
  ///   - rank: Of the connections that could be removed, the oldest with the lowest rank is.
  /// - Returns: The connection that was removed to make room, if any.
  mutating func add(
    _ connection: Connection, to group: String, client: String = "",
    rank: (Connection) -> UInt64 = { _ in 0 }
  ) -> Connection? {
    let removed = candidates(for: client, in: group)
      .min { rank($0.connection) < rank($1.connection) }?.connection
    if let removed { remove(removed) }
    additions += 1
    groups[group, default: []].append(
      Member(connection: connection, client: client, order: additions))
    groupNames[ObjectIdentifier(connection)] = group
    return removed
  }

  /// Removes a connection, if it is in the pool.
  mutating func remove(_ connection: Connection) {
    guard let group = groupNames.removeValue(forKey: ObjectIdentifier(connection)) else { return }
    groups[group]?.removeAll { $0.connection === connection }
    if groups[group]?.isEmpty == true { groups[group] = nil }
  }

  /// Returns the members of which one must make room for a client's new connection, if any must.
  private func candidates(for client: String, in group: String) -> [Member] {
    if let members = groups[group], members.count >= limitPerClient {
      let own = members.filter { $0.client == client }
      if own.count >= limitPerClient { return own }
    }
    guard groupNames.count >= limit else { return [] }
    return groups.values.max { ($0.count, $1[0].order) < ($1.count, $0[0].order) } ?? []
  }
}
