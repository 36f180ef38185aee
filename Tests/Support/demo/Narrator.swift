import Glibc

/// Prints the demo's progress, with the elapsed time on each line.
final class Narrator {
  private static let width = 110

  let start = ContinuousClock.now
  /// The failed checks.
  private(set) var failures: [String] = []

  func title(_ text: String) { write("\n\(text)\n") }

  func say(_ text: String) { write("\(stamp)  \(text)\n") }

  /// Prints a promised result, and records a failure if it is false.
  ///
  /// Check order and outcome only. Durations are printed but not checked, because they depend on
  /// the machine; `Benchmarks/hand-over` measures them.
  func check(_ isTrue: Bool, _ text: String) {
    write("\(stamp)  \(isTrue ? "✓" : "✗") \(text)\n")
    if !isTrue { failures.append(text) }
  }

  func fail(_ text: String) {
    failures.append(text)
    write("\(stamp)  ✗ \(text)\n")
  }

  /// Prints a message of one of the programs below the previous line, indented and wrapped.
  func quote(_ message: String) {
    let indent = String(repeating: " ", count: 10)
    var line = ""
    for word in message.split(separator: " ") {
      if !line.isEmpty, indent.count + line.count + 1 + word.count > Self.width {
        plain(indent + line)
        line = ""
      }
      line += line.isEmpty ? String(word) : " \(word)"
    }
    plain(indent + line)
  }

  func plain(_ text: String) { write("\(text)\n") }

  private var stamp: String { rightAligned(seconds(.now - start), 6) }

  private func write(_ text: String) {
    var bytes = Array(text.utf8)[...]
    while !bytes.isEmpty {
      let count = bytes.withUnsafeBytes { Glibc.write(STDOUT_FILENO, $0.baseAddress, $0.count) }
      guard count > 0 else { return }
      bytes = bytes.dropFirst(count)
    }
  }
}

/// `4.2 s`
func seconds(_ duration: Duration) -> String {
  let tenths = (milliseconds(duration) + 50) / 100
  return "\(tenths / 10).\(tenths % 10) s"
}

func milliseconds(_ duration: Duration) -> Int {
  let (seconds, attoseconds) = duration.components
  return Int(seconds) * 1000 + Int(attoseconds / 1_000_000_000_000_000)
}

/// Milliseconds for short times, seconds for long ones.
func brief(_ duration: Duration) -> String {
  duration < .seconds(1) ? "\(milliseconds(duration)) ms" : seconds(duration)
}

/// Right-aligned.
func rightAligned(_ text: String, _ width: Int) -> String {
  String(repeating: " ", count: max(0, width - text.count)) + text
}

/// Left-aligned.
func leftAligned(_ text: String, _ width: Int) -> String {
  text + String(repeating: " ", count: max(0, width - text.count))
}
