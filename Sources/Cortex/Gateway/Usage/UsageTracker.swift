import LLMProtocols
import Synchronization

/// Tracks one request's LLM tokens, from their reservation in the user's budget to the final
/// charge.
///
/// To *settle* a reservation is to charge the tokens used and release the rest. The private
/// `settle(_:)` is the only place that does so, at most once per reservation. All methods do
/// nothing for a request that the rate limiter never admitted.
final class UsageTracker: Sendable {
  private struct State {
    var record: UsageRecord?
    var reservation: TokenReservation?
    var isDetached = false
  }

  private let limiter: TokenLimiter
  private let breaker: CircuitBreaker
  private let metrics: GatewayMetrics
  private let state = Mutex(State())

  init(limiter: TokenLimiter, breaker: CircuitBreaker, metrics: GatewayMetrics) {
    self.limiter = limiter
    self.breaker = breaker
    self.metrics = metrics
  }

  var record: UsageRecord? { state.withLock { $0.record } }
  var promptTokens: Int { record?.promptTokens ?? 0 }

  /// Starts tracking an admitted request.
  func begin(_ record: UsageRecord, reservation: TokenReservation?) {
    state.withLock { $0 = State(record: record, reservation: reservation) }
  }

  func update(_ change: (inout UsageRecord) -> Void) {
    state.withLock { state in
      guard var record = state.record.take() else { return }
      change(&record)
      state.record = record
    }
  }

  /// Runs `body`. If the request is the half-open circuit breaker's single trial call (its
  /// *probe*), the lease that keeps other calls out is renewed meanwhile.
  func withProbeLease<Result>(_ body: () async throws -> Result) async rethrows -> Result {
    guard let flex = record?.flex else { return try await body() }
    return try await breaker.withProbeLease(flex.ticket, body)
  }

  // MARK: Responses

  /// Settles now, unless the usage is known only once the body has been streamed.
  func willSend(_ response: Response) async {
    if let usage = response.usage {
      update { ($0.usage, $0.firstToken) = (usage, .now) }
      await settle(usage.usage)
    } else if case .bytes = response.body {
      await settle(nil)
    }
  }

  /// Runs an event stream, and settles before its last event is sent.
  ///
  /// Returns and throws what `EventSource.run(to:willFinish:)` does.
  func meter(_ source: some EventSource, to sink: some EventSink) async throws -> APIError? {
    var source = source
    var sink = FirstEventObserver(sink: sink) { await self.recordFirstEvent() }
    defer { update { $0.usage = source.usage } }
    return try await withProbeLease {
      try await source.run(to: &sink) { await settle($0.usage) }
    }
  }

  /// A probe reports its success at the first event. The rest of a stream can take minutes, during
  /// which the breaker would admit no other call.
  private func recordFirstEvent() async {
    update { $0.firstToken = .now }
    guard let record, let flex = record.flex, flex.ticket.isProbe else { return }
    await breaker.report(flex.ticket, record.outcome(as: flex.kind))
  }

  /// Settles each response of a realtime session as it completes, and reserves again for the next.
  /// Returns when the client's connection has closed or the task is cancelled.
  ///
  /// - Parameter onExhausted: Called when the caller's budget has run out.
  func meter(_ session: RealtimeRelay, caller: Caller, onExhausted: () -> Void) async {
    for await _ in session.usageUpdates {
      guard let usage = session.takeUnsettledUsage() else { continue }
      await settle(usage)
      guard let admission = try? await limiter.admit(caller, estimate: 1) else { continue }
      state.withLock { $0.reservation = admission.reservation }
      if admission.isRefused { onExhausted() }
    }
    let total = session.finishMetering()
    update { $0.usage = total }
    await settle(session.takeUnsettledUsage())
  }

  // MARK: Closing

  /// Hands the tracker to a task that outlives the request. That task must call `close()`.
  func detach() { state.withLock { $0.isDetached = true } }

  /// Closes the tracker unless it is detached.
  func requestEnded(throwing error: (any Error)?) async {
    guard !state.withLock({ $0.isDetached }) else { return }
    if let error { update { $0.recordThrown(error) } }
    await close()
  }

  /// Records the metrics, settles if that is still due, and reports to the circuit breaker.
  func close() async {
    guard let record = state.withLock({ $0.record.take() }) else { return }
    metrics.record(record)
    await settle(record.usage?.usage)
    if let flex = record.flex { await breaker.report(flex.ticket, record.outcome(as: flex.kind)) }
  }

  private func settle(_ usage: TokenUsage?) async {
    guard let reservation = state.withLock({ $0.reservation.take() }) else { return }
    await limiter.settle(reservation, used: usage.map { max($0.total, $0.input + $0.output) } ?? 0)
  }
}
