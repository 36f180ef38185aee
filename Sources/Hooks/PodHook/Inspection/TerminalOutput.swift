import Glibc
import ServiceKit

/// Standard output and standard error of a command that may print more than once.
package struct TerminalOutput: Sendable {
  /// Whether standard output is a terminal, where a later text takes the place of the one before.
  package var isTerminal: Bool
  /// Whether people want colours there (https://no-color.org).
  package var isColoured: Bool
  /// How many lines the terminal shows.
  package var height: @Sendable () -> Int
  /// False if nobody reads it any more.
  package var write: @Sendable (String) -> Bool
  package var warn: @Sendable (String) -> Void

  package init(
    isTerminal: Bool, isColoured: Bool, height: @escaping @Sendable () -> Int,
    write: @escaping @Sendable (String) -> Bool, warn: @escaping @Sendable (String) -> Void
  ) {
    self.isTerminal = isTerminal
    self.isColoured = isColoured
    self.height = height
    self.write = write
    self.warn = warn
  }

  package static func standard(
    environment: [String: String] = ProcessEnvironment.current
  ) -> TerminalOutput {
    let isTerminal = isatty(STDOUT_FILENO) == 1 && environment["TERM"] != "dumb"
    return TerminalOutput(
      isTerminal: isTerminal,
      isColoured: isTerminal && environment["NO_COLOR", default: ""].isEmpty,
      height: {
        var size = winsize()
        let isKnown = ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 0
        return isKnown ? Int(size.ws_row) : 24
      },
      write: { StandardStream.write($0, to: STDOUT_FILENO) },
      warn: { StandardStream.write($0 + "\n", to: STDERR_FILENO) })
  }
}

/// A text on a terminal whose next version takes its place.
struct ReplacedText {
  private var lines = 0

  /// What has to be written so that `text` stands where the last one stood. What does not fit is cut,
  /// at the right and below: lines that have scrolled away cannot be written again.
  mutating func next(_ text: String, height: Int) -> String {
    var shown = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
    if shown.count >= height { shown = shown.prefix(max(height - 2, 1)) + ["…"] }
    let back = lines > 0 ? "\u{1B}[\(lines)F" : ""
    lines = shown.count
    // Long lines must not take two: off with the wrapping, and on again.
    return back + "\u{1B}[J\u{1B}[?7l" + shown.map { $0 + "\n" }.joined() + "\u{1B}[?7h"
  }
}
