import Core
import HookStatus

/// The entries that the API server refuses to let the queue change. They are skipped until it does.
struct RefusedWrites {
  private struct Refusal {
    let reason: String
    let retryAt: Duration
    /// Whether the write would have requeued the entry, which has lost its turn all the same.
    let endsTurn: Bool
  }

  /// For how long the first refusal is taken for a passing error, which must not change the order.
  private static let gracePeriod = Duration.seconds(2)
  private static let interval = Duration.seconds(10)

  /// By the UID of the entry.
  private var refusals: [String: Refusal] = [:]
  /// The UIDs of the entries that have been tried again because another's refusal had ended.
  private var retried: Set<String> = []
  /// When each entry was first refused, by UID.
  private var refusedAt: [String: Duration] = [:]

  /// The API server's messages, by UID.
  var reasons: [String: String] { refusals.mapValues(\.reason) }

  func contains(_ uid: String) -> Bool { refusals[uid] != nil }
  func endsTurn(of uid: String) -> Bool { refusals[uid]?.endsTurn == true }
  func isDue(_ uid: String, now: Duration) -> Bool {
    refusals[uid].map { now >= $0.retryAt } ?? true
  }

  /// Forgets the entries that are gone. Returns an empty patch, which shows whether one of those that wait
  /// may be changed again.
  mutating func probe(in queue: KeyQueue) -> [KeyAction] {
    refusals = refusals.filter { queue.entries[$0.key] != nil }
    refusedAt = refusedAt.filter { queue.entries[$0.key] != nil }
    retried = retried.filter { queue.entries[$0] != nil }
    let next = refusals.filter { queue.entries[$0.key]?.needsTurn == true }
      .min { $0.value.retryAt < $1.value.retryAt }
    return next.flatMap { queue.entries[$0.key] }.map { [.setState($0, nil, $0.times)] } ?? []
  }

  /// - Returns: Whether the next entry can go first now.
  mutating func record(_ action: KeyAction, because reason: String, now: Duration) -> Bool {
    guard let uid = action.entryUID else { return false }
    let since = refusedAt[uid] ?? now
    refusedAt[uid] = since
    guard !refusals.isEmpty || now >= since + Self.gracePeriod else { return false }
    var endsTurn = endsTurn(of: uid)
    if case .setState(let entry, _, let times) = action, times.isRequeued, !entry.needsTurn {
      endsTurn = true
    }
    let refusal = Refusal(
      reason: reason.truncated(toBytes: 512), retryAt: now + Self.interval, endsTurn: endsTurn)
    return refusals.updateValue(refusal, forKey: uid) == nil
  }

  mutating func didWrite(to uid: String) {
    refusedAt[uid] = nil
    guard refusals.removeValue(forKey: uid) != nil else { return }
    // What has let this write through, such as restored rights, may let the others through in their order.
    let freed = refusals.filter { !$1.endsTurn && !retried.contains($0) }.keys
    for uid in freed { refusals[uid] = nil }
    retried.formUnion(freed)
  }
}
