import HookFacts
import HookStatus
import Kubernetes

/// Why an entry of the queue does not have its turn.
enum WaitReason: Sendable, Hashable {
  /// Others are ahead of it, which is no problem.
  case behindOthers
  /// The API server refuses the queue's changes of the entry, with this message.
  case cannotUpdate(String)
  case exceedsLimit(size: Int, limit: Int)
  case paused
  case holderNeverEnds
  case unguardedHolders(UnguardedHolders)
  case requeued

  /// Returns nil for an entry that does not wait, and has no problem.
  ///
  /// - Parameters:
  ///   - refusal: Why the API server has refused the last change of the entry.
  ///   - permanentCount: See ``KeyView/permanentCount(in:)``.
  init?(of entry: QueueEntry, refusal: String?, permanentCount: Int, _ view: KeyView) {
    if let refusal {
      self = .cannotUpdate(refusal)
    } else if entry.requestedSize > entry.length {
      self = .exceedsLimit(size: entry.requestedSize, limit: entry.length)
    } else if !entry.needsTurn {
      return nil
    } else if entry.size == 0 {
      self = .paused
    } else if entry.size + permanentCount > entry.length {
      self = .holderNeverEnds
    } else if let holders = view.unguardedHolders,
      entry.size + permanentCount + holders.count > entry.length
    {
      self = .unguardedHolders(holders)
    } else {
      self = entry.times.isRequeued ? .requeued : .behindOthers
    }
  }
}
