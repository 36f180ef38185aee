/// Why and where a scrape response could not be parsed.
package struct ExpositionError: Error, Hashable, CustomStringConvertible {
  package enum Location: Hashable, Sendable {
    /// A line of a text format, counted from 1.
    case line(Int)
    /// A protobuf message, counted from 1.
    case family(Int)
    case whole
  }

  package let location: Location
  /// The reason. It never quotes the input, which is untrusted.
  package let reason: String

  /// Parsing passed its deadline or was cancelled.
  package static let deadlineExceeded = ExpositionError(
    location: .whole, reason: "parsing timed out")

  package var description: String {
    switch location {
    case .line(let number): "line \(number): \(reason)"
    case .family(let number): "metric family \(number): \(reason)"
    case .whole: reason
    }
  }
}
