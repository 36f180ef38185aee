/// A failure to obtain credentials.
package struct CredentialError: Error, Sendable, CustomStringConvertible {
  /// Names the source and the remedy. It contains no secrets.
  package let message: String
  package let cause: (any Error)?

  package init(_ message: String, cause: (any Error)? = nil) {
    self.message = message
    self.cause = cause
  }

  package var description: String { cause.map { "\(message): \($0)" } ?? message }
}
