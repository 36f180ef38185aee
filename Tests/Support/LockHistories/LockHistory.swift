/// The observed history of one lock: who ran, what the holders reported, and what they wrote.
///
/// All instants are on one clock.
package struct LockHistory: Sendable {
  /// An interval in which a holder's application ran.
  package struct Run: Sendable {
    package let holder: String
    package let from: Duration
    package let until: Duration

    package init(_ holder: String, from: Duration, until: Duration) {
      self.holder = holder
      self.from = from
      self.until = until
    }
  }

  /// A holder's report that it holds the lock, true at some instant between request and response.
  package struct HolderReport: Sendable {
    package let holder: String
    package let token: UInt64
    package let requestedAt: Duration
    package let respondedAt: Duration

    package init(_ holder: String, token: UInt64, requestedAt: Duration, respondedAt: Duration) {
      self.holder = holder
      self.token = token
      self.requestedAt = requestedAt
      self.respondedAt = respondedAt
    }
  }

  /// A write with a fencing token.
  package struct Write: Sendable, Hashable {
    package let holder: String
    package let token: UInt64

    package init(_ holder: String, token: UInt64) {
      self.holder = holder
      self.token = token
    }
  }

  package var runs: [Run] = []
  package var reports: [HolderReport] = []
  /// The accepted writes, in order.
  package var writes: [Write] = []
  /// When the faults ended and a contender was requesting the lock.
  package var faultsEndedAt: Duration?

  package init() {}

  // MARK: - Checking

  /// All violations in the history.
  package var violations: [LockViolation] { overlaps + contradictions + staleWrites + losses }

  private var overlaps: [LockViolation] {
    let runs = runs.sorted { $0.from < $1.from }
    var violations: [LockViolation] = []
    for (place, run) in runs.enumerated() {
      for next in runs[(place + 1)...] {
        guard next.from < run.until else { break }
        let end = min(run.until, next.until)
        if next.holder == run.holder { continue }
        violations.append(
          LockViolation(.twoRan, "\(run.holder) and \(next.holder) from \(next.from) to \(end)"))
      }
    }
    return violations
  }

  /// Compares each report with those that completed before it was requested.
  private var contradictions: [LockViolation] {
    let completed = reports.sorted { $0.respondedAt < $1.respondedAt }
    var next = completed.startIndex
    // Each holder's first report of its greatest token.
    var greatest: [String: HolderReport] = [:]
    var seen: Set<Write> = []
    var violations: [LockViolation] = []
    for report in reports.sorted(by: { $0.requestedAt < $1.requestedAt }) {
      while next < completed.endIndex, completed[next].respondedAt < report.requestedAt {
        let earlier = completed[next]
        next += 1
        if let known = greatest[earlier.holder], known.token >= earlier.token { continue }
        greatest[earlier.holder] = earlier
      }
      let greater = greatest.values.filter {
        // A holder may repeat its own token, but two holders must not share one.
        $0.token > report.token || $0.token == report.token && $0.holder != report.holder
      }
      guard let other = greater.max(by: { $0.token < $1.token }),
        seen.insert(Write(report.holder, token: report.token)).inserted
      else { continue }
      // A previous holder must not report the lock again after its successor.
      let isOld = greatest[report.holder].map {
        $0.token == report.token && $0.respondedAt < other.requestedAt
      }
      violations.append(
        LockViolation(
          isOld == true ? .twoHeld : .tokenDidNotGrow,
          "\(report.holder) has \(report.token) at \(report.requestedAt), "
            + "\(other.holder) had \(other.token) at \(other.respondedAt)"))
    }
    return violations
  }

  /// A holder's writes with one token must be contiguous.
  private var staleWrites: [LockViolation] {
    var violations: [LockViolation] = []
    var over: Set<Write> = []
    for (write, next) in zip(writes, writes.dropFirst()) where write != next {
      over.insert(write)
      guard over.contains(next) else { continue }
      violations.append(
        LockViolation(
          .staleWrite,
          "\(next.holder) wrote with \(next.token) after \(write.holder) with \(write.token)"))
    }
    return violations
  }

  private var losses: [LockViolation] {
    guard let faultsEndedAt, !runs.contains(where: { $0.from >= faultsEndedAt }) else { return [] }
    return [LockViolation(.lostLock, "no holder has run since \(faultsEndedAt)")]
  }
}
