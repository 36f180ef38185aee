import GRPCCore

/// Why one member gave no answer to a call.
struct AttemptFailure: Error {
  enum Kind {
    /// It may be another's turn: the member is away, silent, or has no leader.
    case transient
    /// The time of the attempt was up.
    case timedOut
    case cancelled
    /// The token that was sent is unknown or too old there.
    case tokenRejected
    /// An answer that any other member would give too.
    case permanent(EtcdError.Kind)
  }

  let kind: Kind
  let reason: String
  /// The request was on its way.
  let mayHaveRun: Bool

  init(_ kind: Kind, _ reason: String, mayHaveRun: Bool) {
    self.kind = kind
    self.reason = reason
    self.mayHaveRun = mayHaveRun
  }

  /// Classifies an error that the gRPC transport threw.
  init(_ error: any Error, wasSent: Bool) {
    if let error = error as? RPCError {
      self.init(
        code: Status.Code(error.code), message: error.message, cause: error.cause, wasSent: wasSent)
    } else {
      self.init(.transient, "\(error)", mayHaveRun: wasSent)
    }
  }

  /// What a member, or the connection to it, said instead of an answer.
  ///
  /// - Parameter wasSent: whether the request was on its way by then.
  init(code: Status.Code, message: String, cause: (any Error)? = nil, wasSent: Bool) {
    // The library's own words for "not connected" only stand in front of the reason.
    let message = message.replacing(
      "Channel is in a transient failure state and 'wait for ready' isn't enabled. ", with: "")
    let reason = cause.map { "\(message): \($0)" } ?? message
    // https://github.com/etcd-io/etcd/blob/main/api/v3rpc/rpctypes/error.go
    let kind: Kind =
      switch code {
      case .unavailable, .deadlineExceeded, .cancelled, .internalError, .unknown, .aborted,
        .dataLoss:
        .transient
      case .resourceExhausted:
        message.contains("database space exceeded")
          ? .permanent(.noSpace)
          : message.contains("too many requests") ? .transient : .permanent(.refused)
      case .unauthenticated: .tokenRejected
      case .invalidArgument
      where message.contains("user name is empty")
        || message.contains("revision of auth store is old"):
        .tokenRejected
      case .invalidArgument where message.contains("authentication failed"): .permanent(.denied)
      case .permissionDenied: .permanent(.denied)
      case .notFound where message.contains("lease not found"): .permanent(.leaseNotFound)
      case .failedPrecondition where message.contains("lease already exists"):
        .permanent(.leaseExists)
      case .outOfRange where message.contains("compacted"): .permanent(.compacted(oldest: 0))
      default: .permanent(.refused)
      }
    let isRefusal = if case .permanent = kind { true } else { false }
    let isTokenRejected = if case .tokenRejected = kind { true } else { false }
    self.init(
      kind, String(reason.prefix(500)), mayHaveRun: wasSent && !isRefusal && !isTokenRejected)
  }
}

/// What the attempts of a call came to so far.
struct AttemptLog {
  private var reasons: [String?]
  private(set) var mayHaveRun = false
  private(set) var isEmpty = true

  init(count: Int) { reasons = Array(repeating: nil, count: count) }

  mutating func record(_ failure: AttemptFailure, at index: Int) {
    isEmpty = false
    mayHaveRun = mayHaveRun || failure.mayHaveRun
    // That the last attempt was cut short while it connected says less than why others failed.
    if case .timedOut = failure.kind, !failure.mayHaveRun, reasons[index] != nil { return }
    reasons[index] = failure.reason
  }

  func unavailable(_ endpoints: [EtcdEndpoint]) -> EtcdError {
    error(.unavailable, isEmpty ? "no time was left to ask a member" : "", endpoints)
  }

  func error(
    _ kind: EtcdError.Kind, _ message: String, _ endpoints: [EtcdEndpoint],
    failures: [EtcdError.MemberFailure] = []
  ) -> EtcdError {
    EtcdError(
      kind, message,
      failures: failures
        + zip(endpoints, reasons).compactMap { endpoint, reason in
          reason.map { EtcdError.MemberFailure(member: endpoint.name, reason: $0) }
        }, mayHaveRun: mayHaveRun)
  }
}
