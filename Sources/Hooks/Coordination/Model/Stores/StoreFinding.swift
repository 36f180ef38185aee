/// A problem that a check found on a member of the store of locks or semaphores. It is
/// logged for the operator.
package struct StoreFinding: Sendable, Hashable {
  /// How the problem affects the store.
  package enum Kind: Sendable, Hashable {
    /// The server works, but it may lose data, or that could not be ruled out.
    case unsafe
    /// The server responds, but it cannot grant a lock or a permit.
    case unusable
    /// The server does not respond, so it has not been checked.
    case unreachable
  }

  package let kind: Kind
  /// The server's address, the problem and the remedy. It holds no credentials.
  package let message: String

  init(_ kind: Kind, server: String, _ problem: String) {
    self.kind = kind
    message = "\(server): \(problem)"
  }

  static func unreachable(_ server: String) -> StoreFinding {
    StoreFinding(
      .unreachable, server: server, "it is unreachable and will be checked when it responds")
  }
}
