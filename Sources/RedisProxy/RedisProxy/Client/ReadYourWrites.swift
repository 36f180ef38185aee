import NIOCore

/// Tracks whether a client's reads must go to the primary to see its own writes.
///
/// That applies from sending a write until a configured time after its reply. The time starts at
/// the reply, because a write can be slow and is replicated only when it is done.
struct ReadYourWrites {
  /// The sequence number of the last write; 0 once it has its reply.
  private var lastWrite = 0
  private var until = NIODeadline.distantPast

  /// - Parameter sequenceNumber: The command's sequence number, from 1.
  mutating func wrote(_ sequenceNumber: Int) { lastWrite = sequenceNumber }

  /// - Parameter completed: The number of the client's commands that have their reply.
  mutating func completed(_ completed: Int, now: NIODeadline, lasting duration: TimeAmount) {
    guard lastWrite > 0, completed >= lastWrite else { return }
    lastWrite = 0
    until = now + duration
  }

  func needsPrimary(at now: NIODeadline) -> Bool { lastWrite > 0 || until > now }
}
