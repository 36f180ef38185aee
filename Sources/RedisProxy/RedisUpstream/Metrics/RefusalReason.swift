/// Why the proxy rejected a client or could not send its command. The raw values are metric labels.
package enum RefusalReason: String, CaseIterable, Sendable {
  /// The proxy has reached `--max-connections`.
  case clientLimit = "client_limit"
  /// No server responded in time.
  case unreachable
  /// The server has reached its `maxclients`.
  case serverFull = "server_full"
  /// The user or password is wrong, or the ACL denies the command.
  case credentials
  /// Any other error of the server.
  case server

  package init(_ failure: UpstreamFailure) {
    guard case .refused(let text) = failure else {
      self = .unreachable
      return
    }
    // Before Redis 6 a wrong password had no code of its own.
    let isLoginError = ["WRONGPASS", "NOAUTH", "NOPERM", "ERR invalid password"].contains {
      text.hasPrefix($0)
    }
    self =
      text.hasPrefix("ERR max number") ? .serverFull : isLoginError ? .credentials : .server
  }
}
