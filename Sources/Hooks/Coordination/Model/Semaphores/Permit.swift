package import PodContract

/// An in-flight permit.
package struct Permit: Sendable, Hashable {
  package let token: Token
  /// Nil if another implementation took the permit.
  package let holder: Holder?
  /// The time since the last renewal, or since the permit was taken.
  package let renewalAge: Duration

  package init(token: Token, holder: Holder?, renewalAge: Duration) {
    self.token = token
    self.holder = holder
    self.renewalAge = renewalAge
  }
}
