extension Circuit {
  /// The numbers are those of metrics.
  package enum State: Int, Sendable, Hashable {
    case closed = 0
    case halfOpen = 1
    case open = 2
  }

  /// How a call ended, in the words of the caller: it knows what counts as failure.
  package enum Outcome: Sendable, Hashable {
    /// The latency had better be that of the first token: how long an answer takes depends on how
    /// long it is.
    case success(CallKind, latency: Duration)
    case failure
    /// Nothing can be said of the provider, as the client left, say. A probe's place is free again.
    case abandoned
  }

  /// What a circuit is asked and told.
  package enum Question: Sendable, Hashable {
    /// Whether a call may go through.
    case admit
    /// Keeps the place of the probe that was let through in `era`.
    case renew(era: Int64)
    /// How a call ended that was let through in `era`. Once for each call.
    case settle(era: Int64, Outcome)
    /// How the circuit stands. Changes nothing.
    case look
  }

  enum Verdict: Int, Sendable, Hashable {
    /// A call: refused. News of a call: it came too late to count.
    case no = 0
    /// A call: let through. News of a call: they counted.
    case yes = 1
    /// Let through, as the probe.
    case probe = 2
  }

  /// The same for all questions, so that whoever asks anything knows how the circuit stands.
  package struct Answer: Sendable, Hashable {
    var verdict: Verdict
    var era: Int64
    /// Afterwards.
    var state: State
    /// Until it is half-open, or until the probe's lease ends; 0 if neither is so.
    var wait: Int64
  }
}
