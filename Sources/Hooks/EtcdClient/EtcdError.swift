/// A failed etcd call.
package struct EtcdError: Error, Sendable, CustomStringConvertible {
  /// Why the call failed.
  package enum Kind: Sendable, Hashable {
    /// No member completed the call before its deadline. See ``EtcdError/failures``.
    case unavailable
    /// The calling task was cancelled.
    case cancelled
    /// The credentials are wrong or lack permission.
    case denied
    /// The lease does not exist or has expired.
    case leaseNotFound
    /// The revision has been compacted. The payload is the oldest available one, or 0 if unknown.
    case compacted(oldest: Int64)
    /// The cluster has exceeded its space quota and accepts only reads and deletes.
    case noSpace
    /// etcd rejected the call for another reason. Retrying will not help.
    case refused
    /// A member sent an invalid response.
    case malformedResponse
    /// An address, a certificate file or a setting is invalid. Retrying will not help.
    case configuration
  }

  /// The failure of one member (server) of the etcd cluster.
  package struct MemberFailure: Sendable, Hashable {
    package let member: String
    package let reason: String
  }

  package let kind: Kind
  /// What failed. It is empty if `failures` is the whole explanation.
  package let message: String
  /// The last failure of each member.
  package let failures: [MemberFailure]
  /// Whether a member may have applied the call, or may still apply it.
  ///
  /// If false, the call has no effect, with one exception: the write that exceeds the quota is
  /// applied and then fails with ``Kind/noSpace``.
  package let mayHaveRun: Bool

  package init(
    _ kind: Kind, _ message: String, failures: [MemberFailure] = [], mayHaveRun: Bool = false
  ) {
    self.kind = kind
    self.message = message
    self.failures = failures
    self.mayHaveRun = mayHaveRun
  }

  /// The error for a cancelled task.
  package static let cancelled = EtcdError(.cancelled, "cancelled")

  package var description: String {
    let list = failures.map { "\($0.member): \($0.reason)" }.joined(separator: "; ")
    if message.isEmpty { return "etcd: \(list.isEmpty ? "no member responded" : list)" }
    return list.isEmpty ? "etcd: \(message)" : "etcd: \(message) (\(list))"
  }
}
