/// Why a client or a command got nothing, for labels.
enum RefusalReason: String, CaseIterable, Sendable {
  /// The proxy has all the clients that it may have.
  case clientLimit = "client_limit"
  /// No server answered in time.
  case unreachable
  /// The server has all the clients that it takes (its `maxclients`).
  case serverFull = "server_full"
  /// The server does not know the user or the password, or they may not do this.
  case credentials
  /// Any other error of the server.
  case server

  init(_ failure: UpstreamFailure) {
    guard case .refused(let text) = failure else {
      self = .unreachable
      return
    }
    // Before Redis 6 a wrong password had no code of its own.
    let isAboutCredentials = ["WRONGPASS", "NOAUTH", "NOPERM", "ERR invalid password"].contains {
      text.hasPrefix($0)
    }
    self =
      text.hasPrefix("ERR max number") ? .serverFull : isAboutCredentials ? .credentials : .server
  }
}
