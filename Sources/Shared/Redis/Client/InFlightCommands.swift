import NIOCore

/// The commands sent on one connection that have no reply yet, oldest first.
///
/// A command that timed out or was cancelled keeps its position, so that its late reply is not
/// matched to the next command.
struct InFlightCommands {
  private struct Entry {
    let pending: PendingCommand
    let sentAt: NIODeadline
  }

  private var entries = CircularBuffer<Entry>(initialCapacity: 64)
  /// A lower bound on the deadlines that have not expired.
  private var earliestDeadline = NIODeadline.distantFuture

  var isEmpty: Bool { entries.isEmpty }

  mutating func append(_ pending: PendingCommand, at now: NIODeadline) {
    entries.append(Entry(pending: pending, sentAt: now))
    earliestDeadline = min(earliestDeadline, pending.deadline)
  }

  /// Removes the command that the next reply belongs to.
  mutating func removeFirst() -> PendingCommand? {
    entries.popFirst()?.pending
  }

  /// Returns the commands whose deadline has passed, without removing them.
  mutating func expired(at now: NIODeadline) -> [PendingCommand] {
    guard earliestDeadline <= now else { return [] }
    earliestDeadline = .distantFuture
    var expired: [PendingCommand] = []
    for entry in entries {
      if entry.pending.deadline <= now {
        expired.append(entry.pending)
      } else {
        earliestDeadline = min(earliestDeadline, entry.pending.deadline)
      }
    }
    return expired
  }

  /// How long the oldest command has been waiting.
  func age(at now: NIODeadline) -> TimeAmount {
    entries.first.map { now - $0.sentAt } ?? .zero
  }

  mutating func removeAll() -> [PendingCommand] {
    let all = entries.map(\.pending)
    entries.removeAll()
    earliestDeadline = .distantFuture
    return all
  }
}
