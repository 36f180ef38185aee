package import PodContract

/// A granted or renewed lock, as its holder sees it.
package struct LockGrant: Sendable, Hashable {
  /// Proves ownership in renewals and in the release.
  package let token: Token
  /// A number that increases with each new holder of the key.
  package let fencingToken: UInt64
  /// The time on the store's `TimeSource` until which the lock is certainly held. It is
  /// counted from before the request was sent, minus clock drift.
  package let validUntil: Duration
  /// Identifies the write that stored this grant, if a ``Witness`` can be bound after it.
  package let renewalID: String?

  package init(token: Token, fencingToken: UInt64, validUntil: Duration, renewalID: String? = nil) {
    self.token = token
    self.fencingToken = fencingToken
    self.validUntil = validUntil
    self.renewalID = renewalID
  }

  /// Identifies the lock to renew.
  package struct Reference: Sendable {
    package let token: Token
    /// Nil if only the token is known. The renewal then reads the fencing token.
    package let fencingToken: UInt64?
    /// Until when the caller certainly holds the lock. Nil if it may have lost it.
    package let validUntil: Duration?

    package init(token: Token, fencingToken: UInt64? = nil, validUntil: Duration? = nil) {
      self.token = token
      self.fencingToken = fencingToken
      self.validUntil = validUntil
    }
  }
}
