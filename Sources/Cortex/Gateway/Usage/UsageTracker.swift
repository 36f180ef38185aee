import Core
import LLMProtocols
import Synchronization

/// Tracks one request's LLM tokens and their cost, from the reservation in the user's budgets to the
/// final charge.
///
/// To *settle* a reservation is to charge the tokens used and release the rest. The private
/// `settle` is the only place that does so, at most once per reservation. All methods do
/// nothing for a request that the rate limiter never admitted.
///
/// Methods that handle the record are not inlined: its copies would enlarge every task's stack.
final class UsageTracker: Sendable {
  private struct State {
    var record: UsageRecord?
    var reservation: TokenReservation?
    var hold: SpendLimiter.Hold?
    var isDetached = false
  }

  private let limiter: TokenLimiter
  private let spend: SpendLimiter
  private let breaker: CircuitBreaker
  private let metrics: GatewayMetrics
  private let state = Mutex(State())

  init(limiter: TokenLimiter, spend: SpendLimiter, breaker: CircuitBreaker, metrics: GatewayMetrics)
  {
    self.limiter = limiter
    self.spend = spend
    self.breaker = breaker
    self.metrics = metrics
  }

  var record: UsageRecord? { state.withLock { $0.record } }
  var promptTokens: Int { read(\.promptTokens) ?? 0 }
  /// Whether requests are priced, which requires their model to be known.
  var isPriced: Bool { spend.currency != nil }

  /// Starts tracking an admitted request.
  func begin(_ record: UsageRecord, reservation: TokenReservation?, hold: SpendLimiter.Hold? = nil)
  {
    state.withLock { $0 = State(record: record, reservation: reservation, hold: hold) }
  }

  @inline(never)
  func update(_ change: (inout UsageRecord) -> Void) {
    state.withLock { $0.record?.apply(change) }
  }

  @inline(never)
  private func read<Value: Sendable>(_ field: (UsageRecord) -> Value?) -> Value? {
    state.withLock { $0.record.flatMap(field) }
  }

  /// Runs `body`. If the request is the half-open circuit breaker's single trial call (its
  /// *probe*), the lease that keeps other calls out is renewed meanwhile.
  func withProbeLease<Result>(_ body: () async throws -> Result) async rethrows -> Result {
    guard let flex = read(\.flex) else { return try await body() }
    return try await breaker.withProbeLease(flex.ticket, body)
  }

  // MARK: Responses

  /// Settles now, unless the usage is known only once the body has been streamed.
  @inline(never)
  func willSend(_ response: Response) async {
    if let usage = response.usage {
      update { ($0.usage, $0.firstToken) = (usage, SystemTime().now) }
      await settle(usage)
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
    do {
      let failure = try await withProbeLease {
        try await source.run(to: &sink) { await settle($0) }
      }
      if let failure { read(\.span)?.recordFailure(failure) }
      return failure
    } catch {
      read(\.span)?.recordFailure(error)
      throw error
    }
  }

  /// A probe reports its success at the first event. The rest of a stream can take minutes, during
  /// which the breaker would admit no other call.
  private func recordFirstEvent() async {
    update { $0.firstToken = SystemTime().now }
    guard let flex = read(\.flex), flex.ticket.isProbe,
      let outcome = read({ $0.outcome(as: flex.kind) })
    else { return }
    await breaker.report(flex.ticket, outcome)
  }

  /// Settles each response of a realtime session as it completes, and reserves again for the next.
  /// Returns when the client's connection has closed or the task is cancelled.
  ///
  /// - Parameter onExhausted: Called when one of the caller's budgets has run out.
  func meter(_ session: RealtimeRelay, caller: Caller, onExhausted: (APIError) -> Void) async {
    for await _ in session.usageUpdates {
      guard let usage = session.takeUnsettledUsage() else { continue }
      let settled = state.withLock { $0.hold }
      await settle(UsageMeter.Reading(usage: usage, isEstimate: false))
      var refusal: APIError?
      if var hold = settled {
        refusal = await spend.renew(&hold)
        state.withLock { [hold] in $0.hold = hold }
      }
      guard let admission = try? await limiter.admit(caller, estimate: 1) else { continue }
      state.withLock { $0.reservation = admission.reservation }
      if admission.isRefused, refusal == nil {
        refusal = .rateLimited(
          "Your token budget is exhausted: see X-RateLimit-Reset of a new session.")
      }
      if let refusal { onExhausted(refusal) }
    }
    let total = session.finishMetering()
    update { $0.usage = total }
    await settle(session.takeUnsettledUsage().map { .init(usage: $0, isEstimate: true) })
  }

  // MARK: Closing

  /// Hands the tracker to a task that outlives the request. That task must call `close()`.
  func detach() { state.withLock { $0.isDetached = true } }

  /// Closes the tracker unless it is detached.
  @inline(never)
  func requestEnded(throwing error: (any Error)?) async {
    guard !state.withLock({ $0.isDetached }) else { return }
    if let error {
      update { $0.recordThrown(error) }
      read(\.span)?.recordFailure(error)
    }
    await close()
  }

  /// Records metrics and the span, settles if that is due, and reports to the circuit breaker.
  @inline(never)
  func close() async {
    guard let record = state.withLock({ $0.record.take() }) else { return }
    metrics.record(record)
    record.span?.end(usage: record.usage.flatMap { $0.isEstimate ? nil : $0.usage })
    await settle(record.usage, closing: record)
    if let flex = record.flex { await breaker.report(flex.ticket, record.outcome(as: flex.kind)) }
  }

  /// - Parameter closing: The record, if `close()` has already taken it.
  @inline(never)
  private func settle(_ reading: UsageMeter.Reading?, closing: UsageRecord? = nil) async {
    let (reservation, hold) = state.withLock { ($0.reservation.take(), $0.hold.take()) }
    if let reservation {
      let used = reading.map { max($0.usage.total, $0.usage.input + $0.usage.output) }
      await limiter.settle(reservation, used: used ?? 0)
    }
    guard let hold else { return }
    guard let reading, var record = closing ?? record else { return await spend.release(hold) }
    record.usage = reading
    metrics.recordCost(await spend.settle(hold, usage: reading.usage, record: record), of: record)
  }
}

extension UsageRecord {
  fileprivate mutating func apply(_ change: (inout Self) -> Void) { change(&self) }
}
