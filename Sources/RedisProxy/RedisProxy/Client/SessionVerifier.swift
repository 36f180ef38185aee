import RedisUpstream

/// Asks the server whether it accepts the user, protocol version and database that a client wants.
struct SessionVerifier {
  /// The change to apply, and what the server has said about it.
  typealias Outcome = Result<(change: ClientSession.Change, info: ServerInfo), UpstreamFailure>

  let manager: UpstreamManager
  /// The client's settings before the change.
  let current: UpstreamKey

  /// Returns the server's info if an open connection has these settings. A password is always checked.
  ///
  /// It creates no pool, because that would keep reconnecting with rejected settings.
  func knownInfo(for change: ClientSession.Change) -> ServerInfo? {
    guard !change.hasCredentials else { return nil }
    let pool = manager.pools[manager.loginKey(for: change.key)]
    return pool?.shared.connections.first(where: \.isSharable)?.serverInfo
  }

  func verify(_ change: ClientSession.Change, _ completion: @escaping (Outcome) -> Void) {
    manager.logins.check(change.key) { result in
      // A connection keeps its database when it logs in as a user who may not run SELECT.
      guard case .failure(.refused(let error)) = result, error.hasPrefix("NOPERM"),
        change.hasCredentials, change.key.database != 0, change.key.selectedBy == nil
      else { return completion(result.map { (change, $0) }) }
      var change = change
      change.key.selectedBy = current.identity
      verify(change, completion)
    }
  }
}
