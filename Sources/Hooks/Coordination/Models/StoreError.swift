/// A failed store operation. Nothing was granted, and anything partly acquired is released.
package struct StoreError: Error, Sendable, CustomStringConvertible {
  /// The failure of one member of the store.
  package struct MemberFailure: Sendable, Hashable {
    package let member: String
    package let reason: String

    package init(member: String, reason: String) {
      self.member = member
      self.reason = reason
    }
  }

  /// Why the operation failed.
  package enum Kind: Sendable, Hashable {
    /// Too few members responded.
    case noQuorum
    /// Enough members responded, but contenders or a stale lock split the vote until the deadline.
    case contended
    /// The task was cancelled.
    case cancelled
  }

  package let kind: Kind
  package let key: NamespacedKey?
  /// The number of members that must agree, out of `members`.
  package let quorum: Int
  package let members: Int
  package let failures: [MemberFailure]

  package init(
    _ kind: Kind, key: NamespacedKey?, quorum: Int, members: Int, failures: [MemberFailure] = []
  ) {
    self.kind = kind
    self.key = key
    self.quorum = quorum
    self.members = members
    self.failures = failures
  }

  package var description: String {
    let subject = key.map { "\($0): " } ?? ""
    let list = failures.map { "\($0.member): \($0.reason)" }.joined(separator: "; ")
    switch kind {
    case .cancelled: return subject + "cancelled before the store responded"
    case .contended:
      return subject + "the answers were split (concurrent contenders, or a stale lock that"
        + " will expire); try again" + (list.isEmpty ? "" : "; no response from \(list)")
    case .noQuorum:
      let need = members == 1 ? "the store" : "\(quorum) of \(members) members of the store"
      return "\(subject)\(need) must answer, but \(list.isEmpty ? "too few did" : list)"
    }
  }

  static func cancelled(_ key: NamespacedKey) -> StoreError {
    StoreError(.cancelled, key: key, quorum: 1, members: 1)
  }
}
