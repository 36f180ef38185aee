/// What became of the attempts of a call whose responses were not used, by member.
struct AttemptLog {
  /// Whether any of these attempts may have been applied.
  private(set) var mayHaveRun = false
  private(set) var tokenRejections = 0
  private let members: [String]
  private var reasons: [String?]

  init(members: [String]) {
    self.members = members
    reasons = members.map { _ in nil }
  }

  mutating func record(_ result: Result<some Any, AttemptFailure>, at index: Int) {
    switch result {
    case .success: record(.timedOut(wasSent: true), at: index)
    case .failure(let failure): record(failure, at: index)
    }
  }

  mutating func record(_ failure: AttemptFailure, at index: Int) {
    mayHaveRun = mayHaveRun || failure.mayHaveRun
    if case .tokenRejected = failure.kind { tokenRejections += 1 }
    // A timeout while connecting is less informative than the member's earlier failure.
    if case .timedOut = failure.kind, !failure.mayHaveRun, reasons[index] != nil { return }
    reasons[index] = failure.reason
  }

  /// Returns the error that ended the call, with what its attempts add to it.
  func completing(_ error: EtcdError) -> EtcdError {
    var failures = error.failures
    if error.kind == .unavailable {
      for case (let member, let reason?) in zip(members, reasons) {
        failures.append(EtcdError.MemberFailure(member: member, reason: reason))
      }
    }
    let isUnexplained = error.message.isEmpty && failures.isEmpty
    return EtcdError(
      error.kind, isUnexplained ? "the deadline passed before a request was sent" : error.message,
      failures: failures, mayHaveRun: mayHaveRun)
  }
}
