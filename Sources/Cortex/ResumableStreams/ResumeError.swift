/// The reason why a stream cannot be resumed.
package enum ResumeError: Error, Sendable, Hashable {
  /// The event ID is malformed (400).
  case invalidID
  /// The stream belongs to another user (403).
  case wrongOwner
  /// The stream is unknown or expired, the next event was evicted, or the writer died (410).
  case gone
  /// The store is unavailable; the client may retry (503).
  case unavailable(String)
  /// A stored entry is corrupt or was tampered with.
  case unreadable
  /// The calling task was cancelled.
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
