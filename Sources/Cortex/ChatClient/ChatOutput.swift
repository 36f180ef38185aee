import Glibc

/// Receives the response text and status messages of `cortex-api chat`.
package protocol ChatOutput {
  /// Writes a part of the response.
  mutating func write(_ text: String) throws(ChatError)

  /// Shows what the agent is doing.
  mutating func progress(_ text: String)

  /// Shows a warning or error.
  mutating func note(_ text: String)

  /// Called when the response ends, whether or not it is complete.
  mutating func finish()
}

/// Writes the response to standard output and everything else to standard error.
package struct TerminalOutput: ChatOutput {
  private let output: Int32
  private let errors: Int32
  private let isOutputTerminal: Bool
  private let isErrorsTerminal: Bool
  /// Whether the last output lacked a trailing newline.
  private var needsNewline = false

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
    needsNewline = last != "\n"
    guard Self.write(text, to: output) else {
      throw ChatError(.outputFailed, "Cannot write the response.")
    }
  }

  package mutating func progress(_ text: String) {
    guard isErrorsTerminal else { return }
    endLine()
    // Dim and reset in one write, so that an interrupt cannot leave the terminal dimmed.
    _ = Self.write("\u{1B}[2m\(TerminalText.line(text))\u{1B}[0m\n", to: errors)
  }

  package mutating func note(_ text: String) {
    endLine()
    _ = Self.write("\(TerminalText.line(text))\n", to: errors)
  }

  package mutating func finish() { endLine() }

  private mutating func endLine() {
    guard needsNewline else { return }
    needsNewline = false
    // This newline is the only change to a response that goes to a file or pipe.
    _ = Self.write("\n", to: output)
  }

  /// Blocks until the text is written. Returns false on an error, such as a closed pipe.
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

/// Makes untrusted text safe to print to a terminal.
enum TerminalText {
  /// Removes control characters, which could start escape sequences. Tabs and newlines stay.
  static func sanitized(_ text: String) -> String {
    guard text.unicodeScalars.contains(where: isControl) else { return text }
    var result = String.UnicodeScalarView()
    for scalar in text.unicodeScalars where !isControl(scalar) { result.append(scalar) }
    return String(result)
  }

  /// Sanitizes the text and replaces line breaks with spaces.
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
