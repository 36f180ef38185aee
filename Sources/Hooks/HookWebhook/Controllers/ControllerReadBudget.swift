import Kubernetes
import Synchronization

/// Limits how often a namespace's large controllers are read, and so woken: only a read leads to a wake.
///
/// A wake rewrites the whole object, and its event delays the watches that all namespaces share. So the
/// large controllers of a namespace share 1 MiB per second. Others are never delayed.
final class ControllerReadBudget: Sendable {
  private struct State {
    /// The large controllers, and when each was last of interest.
    var sizes: [ControllerReference: (byteCount: Int, usedAt: Duration)] = [:]
    /// When each namespace's earlier reads will be paid for.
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
  func record(byteCount: Int, of controller: ControllerReference, now: Duration) {
    state.withLock { state in
      state.sizes[controller] = byteCount > Self.ordinaryBytes ? (byteCount, now) : nil
      guard now - state.prunedAt >= Self.sizeLifetime else { return }
      state.prunedAt = now
      state.sizes = state.sizes.filter { now - $1.usedAt < Self.sizeLifetime }
      state.paidAt = state.paidAt.filter { $1 > now }
    }
  }

  /// Returns whether a controller may be read now, and charges its namespace if so. A controller of unknown
  /// size may.
  func allowRead(of controller: ControllerReference, now: Duration) -> Bool {
    state.withLock { state in
      guard let byteCount = state.sizes[controller]?.byteCount else { return true }
      state.sizes[controller]?.usedAt = now
      let start = max(state.paidAt[controller.namespace] ?? now, now)
      guard start - now < Self.burst else { return false }
      state.paidAt[controller.namespace] = start + .seconds(1) * byteCount / Self.bytesPerSecond
      return true
    }
  }
}
