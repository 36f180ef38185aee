import Glibc
import ServiceKit

/// Standard output and standard error of a command, with the terminal's capabilities.
package struct TerminalOutput: Sendable {
  /// Whether standard output is a terminal that can be redrawn.
  var isTerminal: Bool
  /// Whether to use color. See https://no-color.org.
  var isColored: Bool
  /// Returns the terminal's height in lines.
  var height: @Sendable () -> Int
  /// Writes to standard output. Returns `false` if it is closed.
  var write: @Sendable (String) -> Bool
  /// Writes a line to standard error.
  var warn: @Sendable (String) -> Void

  /// The streams of this process.
  package static func standard(
    environment: [String: String] = ProcessEnvironment.current
  ) -> TerminalOutput {
    let isTerminal = isatty(STDOUT_FILENO) == 1 && environment["TERM"] != "dumb"
    return TerminalOutput(
      isTerminal: isTerminal,
      isColored: isTerminal && environment["NO_COLOR", default: ""].isEmpty,
      height: {
        var size = winsize()
        let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 0
        return isKnown ? Int(size.ws_row) : 24
      },
      write: { StandardStream.write($0, to: STDOUT_FILENO) },
      warn: { StandardStream.write($0 + "\n", to: STDERR_FILENO) })
  }
}

/// Redraws a block of text in place with ANSI escape sequences.
struct InPlaceRenderer {
  private var lines = 0

  /// Returns the output that replaces the previous text with `text`.
  ///
  /// The text is clipped to the screen, because lines that have scrolled away cannot be redrawn.
  mutating func next(_ text: String, height: Int) -> String {
    var shown = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
    if shown.count >= height { shown = shown.prefix(max(height - 2, 1)) + ["…"] }
    let back = lines > 0 ? "\u{1B}[\(lines)F" : ""
    lines = shown.count
    // Disable line wrapping while drawing, so that each line takes one row.
    return back + "\u{1B}[J\u{1B}[?7l" + shown.map { $0 + "\n" }.joined() + "\u{1B}[?7h"
  }
}
