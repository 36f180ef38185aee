import Redis

extension BudgetError {
  /// With these Redis refuses a command, or a script at its first write: nothing ran.
  private static let refusals: Set<Substring> = [
    "ASK", "BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "NOREPLICAS", "OOM",
    "READONLY", "TRYAGAIN",
  ]

  init(_ error: RedisError, _ script: RedisScript, _ reservation: TokenReservation) {
    let kind: Kind =
      switch error.kind {
      case .cancelled: .cancelled
      case .timedOut: .timedOut
      default: .unavailable
      }
    self.init(
      kind, "token budgets: cannot \(script.name): \(error)",
      mayHaveRun: error.mayHaveRun && !Self.isRefusal(error), reservation: reservation,
      cause: error)
  }

  private static func isRefusal(_ error: RedisError) -> Bool {
    guard case .server(let code) = error.kind else { return false }
    if refusals.contains(code[...]) { return true }
    // Redis 6 wraps what a script met: `ERR Error running script (…): …: -OOM command not …`.
    return error.message.split(separator: " ").contains {
      $0.first == "-" && refusals.contains($0.dropFirst())
    }
  }
}
