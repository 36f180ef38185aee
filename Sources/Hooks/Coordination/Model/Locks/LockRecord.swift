package import PodContract

/// The value of a lock in Redis or etcd: the secret token that proves ownership, and the Pod that
/// holds it.
///
/// The text form is `<token> <pod uid or -> <JSON>`. Other implementations of the same layout write
/// only the token.
package struct LockRecord: Sendable, Hashable {
  package let token: Token
  /// Nil if another implementation took the lock.
  package let holder: Holder?

  package init(token: Token, holder: Holder?) {
    self.token = token
    self.holder = holder
  }

  /// Parses ``text``. A value in any other form is a token without a holder.
  package init(parsing text: String) {
    let parts = text.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: false)
    token = Token(String(parts.first ?? ""))
    holder = parts.count == 2 ? Holder(parsing: String(parts[1])) : nil
  }

  /// The stored form.
  package var text: String { holder.map { "\(token.text) \($0.text)" } ?? token.text }
}
