/// Why a stream cannot be continued.
package enum ResumeError: Error, Sendable, Hashable {
  /// The text is not the id of an event (400).
  case invalidID
  /// The stream belongs to somebody else (403).
  case wrongOwner
  /// The stream is not known, or no longer, or not from that event on; or its writer has died (410).
  case gone
  /// The store did not answer in time: try again (503).
  case unavailable(String)
  /// What lies in the store is not what was written: it was tampered with.
  case unreadable
  /// The calling task was cancelled: neither a failure nor an answer.
  case cancelled
}

extension ResumeError: CustomStringConvertible {
  package var description: String {
    switch self {
    case .invalidID: "invalid event ID: send the ID of the last event received, unchanged"
    case .wrongOwner: "this stream belongs to another user"
    case .gone: "this stream can no longer be resumed: send the request again"
    case .unavailable(let reason): "the stream store is unavailable, try again: \(reason)"
    case .unreadable: "the stored stream is corrupt: send the request again"
    case .cancelled: "cancelled before the stream was resumed"
    }
  }
}
