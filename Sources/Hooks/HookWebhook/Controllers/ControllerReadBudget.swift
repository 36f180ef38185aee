import Kubernetes
import Synchronization

/// Limits how often a namespace's large controllers are read, and so how often ``WakeRule`` wakes them.
///
/// A wake rewrites the whole object, and its event delays the watches that all namespaces share. So the
/// large controllers of a namespace share 1 MiB per second, in the order in which they ask. Others are
/// never delayed.
final class ControllerReadBudget: Sendable {
  private struct Entry {
    var byteCount: Int
    /// When it was last of interest.
    var usedAt: Duration
    /// The start of the turn that is reserved for its next read.
    var turnAt: Duration?
  }

  private struct State {
    /// The large controllers.
    var entries: [WorkloadReference: Entry] = [:]
    /// When each namespace's earlier and reserved reads will be paid for.
    var paidAt: [String: Duration] = [:]
    var prunedAt = Duration.zero
  }

  /// A ReplicaSet has about 10 KB.
  private static let ordinaryBytes = 64 << 10
  private static let bytesPerSecond = 1 << 20
  /// How far a namespace can read ahead.
  private static let burst = Duration.seconds(1)
  /// Much longer than the rules pause between two reads.
  private static let sizeLifetime = Duration.seconds(300)

  private let state = Mutex(State())

  /// Remembers the size of a controller that has been read or listed. That is 0 if it is gone.
  func record(byteCount: Int, of controller: WorkloadReference, now: Duration) {
    state.withLock { state in
      let entry = Entry(
        byteCount: byteCount, usedAt: now, turnAt: state.entries[controller]?.turnAt)
      state.entries[controller] = byteCount > Self.ordinaryBytes ? entry : nil
      guard now - state.prunedAt >= Self.sizeLifetime else { return }
      state.prunedAt = now
      state.entries = state.entries.filter { now - $1.usedAt < Self.sizeLifetime }
      state.paidAt = state.paidAt.filter { $1 > now }
    }
  }

  /// Returns whether a controller may be read now. If not, a later turn is reserved for it. A controller of
  /// unknown size may always be read.
  func allowRead(of controller: WorkloadReference, now: Duration) -> Bool {
    state.withLock { state in
      guard let entry = state.entries[controller] else { return true }
      let turnAt = entry.turnAt ?? max(state.paidAt[controller.namespace] ?? now, now)
      if entry.turnAt == nil {
        let cost = Duration.seconds(1) * entry.byteCount / Self.bytesPerSecond
        state.paidAt[controller.namespace] = turnAt + cost
      }
      let isDue = turnAt - now < Self.burst
      state.entries[controller] = Entry(
        byteCount: entry.byteCount, usedAt: now, turnAt: isDue ? nil : turnAt)
      return isDue
    }
  }
}
