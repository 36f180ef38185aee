/// Why a stream cannot be continued.
package enum ResumeError: Error, Sendable, Hashable {
  /// The text is not the id of an event (400).
  case notAnID
  /// The stream belongs to somebody else (403).
  case foreign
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
    case .notAnID: "not the id of an event: send the id of the last event received, unchanged"
    case .foreign: "this stream belongs to another user"
    case .gone: "this stream cannot be continued any more: send the request again"
    case .unavailable(let reason): "the buffer of streams did not answer, try again: \(reason)"
    case .unreadable: "the stored stream was damaged: send the request again"
    case .cancelled: "given up before the stream was continued"
    }
  }
}
