/// An error that prevents a process from starting or continuing, with a message for its operator.
///
/// ``CommandLineProgram`` prints the message on one line and exits with 1.
package struct FatalError: Error, Sendable, CustomStringConvertible {
  package enum Code: Hashable, Sendable {
    /// Another process is listening on the address.
    case addressInUse
    /// The address cannot be bound: no such interface, no permission, an unknown name.
    case addressUnavailable
    /// A certificate, its key or a CA file is missing or unusable.
    case certificates
    /// A required service has ended.
    case serviceFailed
    case other
  }

  package let code: Code

  /// One sentence that says what failed and how to fix it. It must not contain secrets.
  package let message: String

  package init(_ message: String, code: Code = .other) {
    self.code = code
    self.message = message
  }

  package var description: String { message }
}

/// An error that exits the process with a given code, without printing anything.
package struct ExitWithCode: Error, Hashable, Sendable {
  package let code: Int32

  package init(_ code: Int32) { self.code = code }
}
