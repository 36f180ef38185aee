import GRPCCore

/// The failure of one attempt of a gRPC call on one member (server) of an etcd cluster.
struct AttemptFailure: Error {
  /// Decides whether and where the call is retried.
  enum Kind {
    /// The member is unreachable or has no leader. Another member may succeed.
    case transient
    case timedOut
    /// The member does not know the auth token, or it has expired.
    case tokenRejected
    /// An error that every member would return.
    case permanent(EtcdError.Kind)
  }

  let kind: Kind
  let reason: String
  /// Whether the request was sent and may have been applied.
  let mayHaveRun: Bool

  init(_ kind: Kind, _ reason: String, mayHaveRun: Bool) {
    self.kind = kind
    self.reason = reason
    self.mayHaveRun = mayHaveRun
  }

  static func timedOut(wasSent: Bool) -> AttemptFailure {
    AttemptFailure(
      .timedOut, wasSent ? "the request timed out" : "the connection timed out", mayHaveRun: wasSent
    )
  }

  /// Whether the member is at fault, and not the request.
  var isMemberFailure: Bool {
    switch kind {
    case .transient, .timedOut: true
    case .tokenRejected, .permanent: false
    }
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

  /// Classifies a gRPC status from a member or from the transport.
  ///
  /// - Parameter wasSent: Whether the request had been sent.
  init(code: Status.Code, message: String, cause: (any Error)? = nil, wasSent: Bool) {
    // Remove the gRPC library's boilerplate before the actual reason.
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
      case .outOfRange where message.contains("compacted"): .permanent(.compacted(oldest: 0))
      default: .permanent(.refused)
      }
    let isPermanent = if case .permanent = kind { true } else { false }
    let isTokenRejected = if case .tokenRejected = kind { true } else { false }
    self.init(
      kind, String(reason.prefix(500)), mayHaveRun: wasSent && !isPermanent && !isTokenRejected)
  }
}
