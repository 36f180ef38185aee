/// Why a stream of events cannot be read on. The parser that threw it must not be used again.
package enum ServerSentEventError: Error, Hashable, CustomStringConvertible {
  /// A line went on for more bytes than allowed.
  case lineTooLong(limit: Int)
  /// The lines of one event add up to more bytes than allowed.
  case eventTooLong(limit: Int)

  package var description: String {
    switch self {
    case .lineTooLong(let limit): "a line of the event stream is longer than \(limit) bytes"
    case .eventTooLong(let limit): "an event of the stream is longer than \(limit) bytes"
    }
  }
}
