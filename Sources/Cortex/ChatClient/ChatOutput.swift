import Glibc

/// Where the answer goes, and what is said about it.
package protocol ChatOutput {
  /// A part of the answer.
  ///
  /// - Throws: ``ChatError`` if it cannot be written.
  mutating func write(_ text: String) throws(ChatError)

  /// What happens meanwhile.
  mutating func progress(_ text: String)

  /// A remark about the answer.
  mutating func note(_ text: String)

  /// The answer is over, whole or not.
  mutating func finish()
}

/// Standard output for the answer, standard error for all else.
package struct TerminalOutput: ChatOutput {
  private let output: Int32
  private let errors: Int32
  /// Whether a person looks at it.
  private let isOutputTerminal: Bool
  private let isErrorsTerminal: Bool
  /// The answer's line is not at its end.
  private var isInLine = false

  package init(
    output: Int32 = STDOUT_FILENO, errors: Int32 = STDERR_FILENO,
    isOutputTerminal: Bool = isatty(STDOUT_FILENO) == 1,
    isErrorsTerminal: Bool = isatty(STDERR_FILENO) == 1
  ) {
    self.output = output
    self.errors = errors
    self.isOutputTerminal = isOutputTerminal
    self.isErrorsTerminal = isErrorsTerminal
  }

  package mutating func write(_ text: String) throws(ChatError) {
    let text = isOutputTerminal ? TerminalText.sanitized(text) : text
    guard let last = text.unicodeScalars.last else { return }
    isInLine = last != "\n"
    guard Self.write(text, to: output) else {
      throw ChatError(.outputFailed, "The answer cannot be written any more.")
    }
  }

  package mutating func progress(_ text: String) {
    guard isErrorsTerminal else { return }
    endLine()
    // Dim, and back in one go: whoever ends the process finds the terminal as it was.
    _ = Self.write("\u{1B}[2m\(TerminalText.line(text))\u{1B}[0m\n", to: errors)
  }

  package mutating func note(_ text: String) {
    endLine()
    _ = Self.write("\(TerminalText.line(text))\n", to: errors)
  }

  package mutating func finish() { endLine() }

  private mutating func endLine() {
    guard isInLine else { return }
    isInLine = false
    // In a file or a pipe the answer stays as it is but for its end.
    _ = Self.write("\n", to: output)
  }

  /// Waits for a slow reader; false if there is none any more.
  private static func write(_ text: String, to descriptor: Int32) -> Bool {
    var text = text
    return text.withUTF8 { bytes in
      var rest = bytes[...]
      while !rest.isEmpty {
        let count = Glibc.write(descriptor, rest.pointer, rest.count)
        if count > 0 {
          rest = rest.dropFirst(count)
        } else if count < 0, errno == EAGAIN {
          var state = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
          poll(&state, 1, 1000)
        } else if count < 0, errno != EINTR {
          return false
        }
      }
      return true
    }
  }
}

extension Slice<UnsafeBufferPointer<UInt8>> {
  fileprivate var pointer: UnsafePointer<UInt8>? { UnsafeBufferPointer(rebasing: self).baseAddress }
}

/// Text from elsewhere on a terminal, which would obey some of it.
enum TerminalText {
  /// Without what moves the cursor, changes titles or colours, or types for the user.
  static func sanitized(_ text: String) -> String {
    guard text.unicodeScalars.contains(where: isControl) else { return text }
    var result = String.UnicodeScalarView()
    for scalar in text.unicodeScalars where !isControl(scalar) { result.append(scalar) }
    return String(result)
  }

  /// The same on one line.
  static func line(_ text: String) -> String {
    sanitized(String(text.map { $0.isNewline ? " " : $0 }))
  }

  private static func isControl(_ scalar: Unicode.Scalar) -> Bool {
    switch scalar.value {
    case 0x09, 0x0A: false
    case 0..<0x20, 0x7F..<0xA0: true
    default: false
    }
  }
}
