package import PodContract

/// A failed request to the store of locks and semaphore permits.
///
/// Each Redis or etcd server, or the Kubernetes API, is a member, and a request needs a majority of
/// them. No lock or permit was granted, and one that only some members recorded is released.
package struct StoreError: Error, Sendable, CustomStringConvertible {
  /// Why one member of the store failed the request.
  package struct MemberFailure: Sendable, Hashable {
    package let address: String
    package let reason: String

    package init(member address: String, reason: String) {
      self.address = address
      self.reason = reason
    }
  }

  /// Why the operation failed.
  package enum Kind: Sendable, Hashable {
    /// Too few members responded.
    case noQuorum
    /// Enough members responded, but no client won a majority before the deadline, because several
    /// competed or an earlier holder's lock remains on some members.
    case contended
    /// Enough members responded, but the others decide whether the lock is held.
    case ownerUnknown
    /// The task was cancelled.
    case cancelled
    /// The key's namespace stores as much as it may.
    case namespaceFull(limit: String)
  }

  package let kind: Kind
  /// The lock or semaphore, or nil if the request was not about a single one.
  package let key: NamespacedKey?
  /// The number of members that must agree, out of `memberCount`.
  package let quorum: Int
  package let memberCount: Int
  package let failures: [MemberFailure]

  /// - Parameters:
  ///   - kind: Why the operation failed.
  ///   - key: The lock or semaphore, if the request was about one.
  ///   - quorum: The number of members that must agree.
  ///   - memberCount: The number of members that the store has.
  ///   - failures: The members that failed. Their reasons must hold no credentials.
  package init(
    _ kind: Kind, key: NamespacedKey?, quorum: Int, members memberCount: Int,
    failures: [MemberFailure] = []
  ) {
    self.kind = kind
    self.key = key
    self.quorum = quorum
    self.memberCount = memberCount
    self.failures = failures
  }

  package var description: String {
    let subject = key.map { "\($0): " } ?? ""
    let details = failures.map { "\($0.address): \($0.reason)" }.joined(separator: "; ")
    switch kind {
    case .cancelled: return subject + "cancelled before the store responded"
    case .namespaceFull(let limit):
      return subject + "the namespace has reached its limit of \(limit); use fewer keys, or try"
        + " again when its unused Leases have been deleted"
    case .contended:
      return subject + "no client won a majority (concurrent requests, or a stale lock that"
        + " will expire)" + (details.isEmpty ? "" : "; no response from \(details)")
    case .ownerUnknown:
      return subject + "the lock may be held, but only a minority of the members confirms it; no"
        + " response from \(details)"
    case .noQuorum:
      let required =
        memberCount == 1 ? "the store" : "\(quorum) of \(memberCount) members of the store"
      return "\(subject)\(required) must respond, but \(details.isEmpty ? "too few did" : details)"
    }
  }

  /// The error for a cancelled task.
  package static func cancelled(_ key: NamespacedKey?) -> StoreError {
    StoreError(.cancelled, key: key, quorum: 1, members: 1)
  }

  /// The failure of a store that has a single member.
  package static func unavailable(_ key: NamespacedKey?, member: String, reason: String)
    -> StoreError
  {
    StoreError(
      .noQuorum, key: key, quorum: 1, members: 1, failures: [.init(member: member, reason: reason)])
  }
}
