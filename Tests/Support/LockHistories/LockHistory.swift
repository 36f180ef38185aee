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
  package struct Statement: Sendable {
    package let holder: String
    package let token: UInt64
    package let asked: Duration
    package let answered: Duration

    package init(_ holder: String, token: UInt64, asked: Duration, answered: Duration) {
      self.holder = holder
      self.token = token
      self.asked = asked
      self.answered = answered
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

  /// An interval in which a holder's sidecar was frozen and could not stop the application.
  package struct Freeze: Sendable {
    package let holder: String
    package let from: Duration
    package let until: Duration

    package init(_ holder: String, from: Duration, until: Duration) {
      self.holder = holder
      self.from = from
      self.until = until
    }
  }

  package var runs: [Run] = []
  package var statements: [Statement] = []
  /// The accepted writes, in order.
  package var writes: [Write] = []
  package var freezes: [Freeze] = []
  /// When the faults ended and a contender was requesting the lock.
  package var quietFrom: Duration?

  package init() {}

  // MARK: - Checking

  /// Returns all violations in the history.
  package func findings(_ bound: FreezeBound) -> [LockFinding] {
    overlaps(bound) + contradictions + staleWrites + losses
  }

  private func overlaps(_ bound: FreezeBound) -> [LockFinding] {
    let runs = runs.sorted { $0.from < $1.from }
    var findings: [LockFinding] = []
    for (place, run) in runs.enumerated() {
      for next in runs[(place + 1)...] {
        guard next.from < run.until else { break }
        let end = min(run.until, next.until)
        let isAllowed = freezes.contains {
          $0.holder == run.holder && bound.allows($0, from: next.from, until: end)
        }
        if next.holder == run.holder || isAllowed { continue }
        findings.append(
          LockFinding(.twoRan, "\(run.holder) and \(next.holder) from \(next.from) to \(end)"))
      }
    }
    return findings
  }

  /// Compares each report with those that completed before it was requested.
  private var contradictions: [LockFinding] {
    let completed = statements.sorted { $0.answered < $1.answered }
    var next = completed.startIndex
    // Each holder's first report of its greatest token.
    var greatest: [String: Statement] = [:]
    var seen: Set<Write> = []
    var findings: [LockFinding] = []
    for statement in statements.sorted(by: { $0.asked < $1.asked }) {
      while next < completed.endIndex, completed[next].answered < statement.asked {
        let earlier = completed[next]
        next += 1
        if let known = greatest[earlier.holder], known.token >= earlier.token { continue }
        greatest[earlier.holder] = earlier
      }
      let greater = greatest.values.filter {
        // A holder may repeat its own token, but two holders must not share one.
        $0.token > statement.token || $0.token == statement.token && $0.holder != statement.holder
      }
      guard let other = greater.max(by: { $0.token < $1.token }),
        seen.insert(Write(statement.holder, token: statement.token)).inserted
      else { continue }
      // A previous holder must not report the lock again after its successor.
      let isOld = greatest[statement.holder].map {
        $0.token == statement.token && $0.answered < other.asked
      }
      findings.append(
        LockFinding(
          isOld == true ? .twoHeld : .tokenDidNotGrow,
          "\(statement.holder) has \(statement.token) at \(statement.asked), "
            + "\(other.holder) had \(other.token) at \(other.answered)"))
    }
    return findings
  }

  /// A holder's writes with one token must be contiguous.
  private var staleWrites: [LockFinding] {
    var findings: [LockFinding] = []
    var over: Set<Write> = []
    for (write, next) in zip(writes, writes.dropFirst()) where write != next {
      over.insert(write)
      guard over.contains(next) else { continue }
      findings.append(
        LockFinding(
          .staleWrite,
          "\(next.holder) wrote with \(next.token) after \(write.holder) with \(write.token)"))
    }
    return findings
  }

  private var losses: [LockFinding] {
    guard let quietFrom, !runs.contains(where: { $0.from >= quietFrom }) else { return [] }
    return [LockFinding(.lostLock, "no holder has run since \(quietFrom)")]
  }
}
