package import Logging
import Synchronization

/// A circuit breaker for calls of one sort: alone in this process, or one with all who share its
/// store.
///
/// Ask ``admit()`` before each call, and ``settle(_:_:)`` once for each that was admitted. While a
/// probe is under way, ``holding(_:_:)`` keeps its place.
///
/// Without the store, this process goes on by itself, by the same rules: it starts with what it last
/// knew of the shared circuit and with the calls that it saw itself, and until the store is back
/// each process may have its own probe. That, and the return, are said once in the log. A store that
/// failed is asked again after `retryDelay`, by whoever comes next; all others do not wait for it.
package final class CircuitBreaker: Sendable {
  /// Whether a call may be made.
  package enum Admission: Sendable, Hashable {
    case admitted(Ticket)
    /// No: use something else. With the time after which it may be different, for logs and headers.
    case refused(retryAfter: Duration)
  }

  /// The right to one call. It ends with ``settle(_:_:)``, or means nothing any more once the circuit
  /// has changed.
  package struct Ticket: Sendable, Hashable {
    /// Whether this is the call that decides if the circuit closes.
    package let isProbe: Bool
    /// Nil: it came from this process alone.
    let sharedEra: Int64?
    let ownEra: Int64
  }

  private struct Knowledge {
    /// What this process knows: the circuit itself, or what it goes on with without the store.
    var circuit: Circuit
    var contact = StoreContact()
  }

  package let rules: CircuitRules
  let store: (any CircuitStore)?
  let timeout: Duration
  private let knowledge: Mutex<Knowledge>
  private let now: @Sendable () -> Duration
  private let logger: Logger

  /// - Parameters:
  ///   - store: nil for a circuit of this process alone.
  ///   - timeout: the longest that any question waits for the store.
  ///   - retryDelay: for how long the store is not asked after it has failed.
  ///   - now: the time since any origin, which never goes backward.
  package init(
    _ rules: CircuitRules = CircuitRules(), store: (any CircuitStore)? = nil,
    timeout: Duration = .milliseconds(100), retryDelay: Duration = .seconds(1),
    now: @escaping @Sendable () -> Duration = monotonicTime, logger: Logger
  ) {
    self.rules = rules
    self.store = store
    self.timeout = timeout
    self.now = now
    self.logger = logger
    knowledge = Mutex(
      Knowledge(circuit: Circuit(rules), contact: StoreContact(retryDelay: retryDelay)))
  }

  /// How the circuit stands, as far as this process knows: it asks nobody, so that a process without
  /// calls may be behind. For metrics, see ``look()``.
  package var state: Circuit.State { ask(.look).state }

  /// How the circuit stands, asking the store if there is one.
  package func look() async -> Circuit.State {
    await askStore(.look)?.answer.state ?? state
  }

  /// Whether a call may be made now. Waits for the store at most for the time-out.
  package func admit() async -> Admission {
    let shared = await askStore(.admit)
    let answer = shared?.answer ?? ask(.admit)
    guard answer.verdict != .no else {
      return .refused(retryAfter: .milliseconds(answer.wait))
    }
    return .admitted(
      Ticket(
        isProbe: answer.verdict == .probe, sharedEra: shared?.answer.era,
        ownEra: shared?.ownEra ?? answer.era))
  }

  /// Says how an admitted call ended. Waits for the store at most for the time-out, also in a task
  /// that was cancelled.
  package func settle(_ ticket: Ticket, _ outcome: Circuit.Outcome) async {
    _ = ask(.settle(era: ticket.ownEra, outcome))
    guard let era = ticket.sharedEra, store != nil else { return }
    // A task of its own, as the caller's is often cancelled: the client that left is the news. It
    // is awaited, and ends by the time-out.
    _ = await Task { await self.askStore(.settle(era: era, outcome)) }.value
  }

  /// Keeps the place of a probe for another lease. False: it is lost, and its outcome will not count.
  func renew(_ ticket: Ticket) async -> Bool {
    let own = ask(.renew(era: ticket.ownEra))
    guard let era = ticket.sharedEra, store != nil else { return own.verdict == .yes }
    // No answer is no reason to give up.
    return await askStore(.renew(era: era))?.answer.verdict != .no
  }

  // MARK: Asking

  private var milliseconds: Int64 { max(now().milliseconds, 0) }

  private func ask(_ question: Circuit.Question) -> Circuit.Answer {
    let now = milliseconds
    return knowledge.withLock { $0.circuit.ask(question, at: now) }
  }

  /// Asks the shared circuit, and takes over how it stands. Nil: there is none, or no answer.
  private func askStore(
    _ question: Circuit.Question
  ) async -> (answer: Circuit.Answer, ownEra: Int64)? {
    guard let store else { return nil }
    let asked = milliseconds
    guard knowledge.withLock({ $0.contact.mayAsk(at: asked) }) else { return nil }
    do throws(CircuitStoreError) {
      let answer = try await store.ask(question, rules, timeout: timeout)
      let now = milliseconds
      let (isBack, ownEra) = knowledge.withLock { knowledge in
        knowledge.circuit.adopt(answer, at: now)
        return (knowledge.contact.answered(askedAt: asked), knowledge.circuit.era)
      }
      if isBack { logger.info("circuit breaker is shared again") }
      return (answer, ownEra)
    } catch {
      guard error.kind != .cancelled else { return nil }
      let now = milliseconds
      if knowledge.withLock({ $0.contact.failed(at: now) }) {
        logger.warning(
          "circuit breaker goes on without its store, each process by itself",
          metadata: ["reason": "\(error)"])
      }
      return nil
    }
  }
}

/// The system's clock, from an origin before the start of the process.
package func monotonicTime() -> Duration { origin.duration(to: .now) }

private let origin = ContinuousClock.now - .seconds(1)
