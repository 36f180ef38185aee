import HookStatus

/// Says when a `Lock` or `Semaphore` is written, so that a rollout of the webhook costs each at most one write.
///
/// In such a rollout a lock changes its witness several times, and each new leader needs a while to find the
/// reasons that the last one knew. Any other change is written at once.
struct WriteSchedule {
  /// How long a lock must keep a new witness before that alone is written.
  static let witnessTime = Duration.seconds(120)
  /// How long a new leader has to find an object's problems again.
  static let takeoverTime = Duration.seconds(30)

  /// Until when the stored problems count. Nil once this leader's report has been equal to the object.
  private var inheritedUntil: Duration?
  private var witness: (name: String?, since: Duration)?

  init(leaderSince: Duration) { inheritedUntil = leaderSince + Self.takeoverTime }

  /// Returns when to write `wanted`, or nil if the object has it already. Call it after each change of either.
  mutating func dueTime(of wanted: KeyStatus, over stored: KeyStatus?, now: Duration) -> Duration? {
    let witnessSince = witness.flatMap { $0.name == wanted.witness ? $0.since : nil } ?? now
    witness = (wanted.witness, witnessSince)
    guard let stored else {
      inheritedUntil = nil
      return now
    }
    var rest = wanted
    rest.witness = stored.witness
    let witnessDueAt = stored.witness == nil ? now : witnessSince + Self.witnessTime
    if rest == stored {
      inheritedUntil = nil
      return wanted == stored ? nil : witnessDueAt
    }
    guard let inheritedUntil, !stored.problems.isEmpty else { return now }
    rest.problems = stored.problems
    rest.complete(after: stored, now: "")
    return rest == stored ? inheritedUntil : now
  }
}
