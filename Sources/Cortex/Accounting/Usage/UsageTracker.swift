import Core
import HTTPClient
package import LLMProtocols
package import Providers
import Synchronization

/// Tracks one request's LLM tokens and their cost, from the reservation in the user's budgets to the
/// final charge.
///
/// To *settle* a reservation is to charge the tokens used and release the rest. That happens at
/// most once per reservation, and at the latest when the tracker is closed.
package final class UsageTracker: Sendable {
  private struct Reservations {
    var tokens: TokenReservation?
    var money: SpendLimiter.Hold?
  }

  /// The tokens that the request may use in total.
  package let availableTokens: Int
  private let accountant: Accountant
  private let record: Mutex<UsageRecord>
  /// `nil` once they are settled.
  private let reservations: Mutex<Reservations?>
  private let span = Mutex<GenAISpan?>(nil)
  private let isDetached = Atomic(false)

  init(
    _ record: UsageRecord, admission: TokenLimiter.Admission, hold: SpendLimiter.Hold?,
    accountant: Accountant
  ) {
    self.record = Mutex(record)
    self.accountant = accountant
    reservations = Mutex(Reservations(tokens: admission.reservation, money: hold))
    availableTokens = min(admission.availableTokens, hold?.availableTokens ?? .max)
  }

  /// The estimated size of the prompt.
  package var promptTokens: Int { record.withLock { $0.promptTokens } }

  /// Makes the tracker report failures and usage to a span, and end it.
  package func attach(_ span: GenAISpan) { self.span.withLock { $0 = span } }

  // MARK: What happened

  /// Estimates the prompt from the size of audio that was forwarded as it arrived.
  package func recordAudioUpload(bytes: Int) {
    record.withLock { $0.promptTokens = MediaEstimate.inputAudioTokens(bytes: bytes) }
  }

  /// Records the service tier whose prices apply if no provider responds.
  package func recordRequestedTier(_ tier: String?) { record.withLock { $0.serviceTier = tier } }

  /// Records whose prices apply from now on.
  ///
  /// - Parameters:
  ///   - name: The provider that has responded.
  ///   - serviceTier: The tier that was sent to it.
  ///   - earlier: The total of an agent's earlier rounds, which keep their provider's prices.
  package func recordProvider(
    _ name: String, serviceTier: String? = nil, after earlier: TokenUsage = TokenUsage()
  ) {
    record.withLock { record in
      record.beginRound(at: name, after: earlier)
      record.serviceTier = serviceTier
    }
  }

  /// Records that the first part of the response is ready.
  package func recordFirstToken() { record.withLock { $0.firstToken = SystemTime().now } }

  /// Records the total so far. It is charged at the end, unless the request has been settled.
  package func recordUsage(_ usage: UsageMeter.Reading?) { record.withLock { $0.usage = usage } }

  /// Records the status of a failed response. A client's mistake is no failure of the provider.
  package func recordFailure(status: Int) {
    record.withLock { $0.providerFailed = status == 401 || status == 429 || status >= 500 }
  }

  /// Records the error that ended a response while it was being generated.
  package func recordFailure(_ error: any Error) {
    span.withLock { $0 }?.recordFailure(error)
    if let error = error as? APIError, error.error != APIError.stopping.error {
      recordFailure(status: error.status)
    }
  }

  // MARK: Charging

  /// Charges `reading`, or nothing if it is `nil`, and releases the reservations. If the task is
  /// cancelled or the store fails, that continues in the background.
  package func settle(_ reading: UsageMeter.Reading?) async {
    guard let reserved = reservations.withLock({ $0.take() }) else { return }
    guard let hold = reserved.money else { return await settle(reserved.tokens, reading) }
    // At once, so that both commands share one round trip to Redis.
    async let tokens: Void = settle(reserved.tokens, reading)
    await settle(hold, reading)
    await tokens
  }

  private func settle(_ tokens: TokenReservation?, _ reading: UsageMeter.Reading?) async {
    guard let tokens else { return }
    let used = reading.map { max($0.usage.total, $0.usage.input + $0.usage.output) }
    await accountant.tokens.settle(tokens, used: used ?? 0)
  }

  private func settle(_ hold: SpendLimiter.Hold, _ reading: UsageMeter.Reading?) async {
    guard let reading else { return await accountant.spend.release(hold) }
    var record = record.withLock { $0 }
    record.usage = reading
    let cost = await accountant.spend.settle(hold, usage: reading.usage, record: record)
    accountant.metrics.recordCost(cost, of: record)
  }

  /// Charges one response of a realtime session, and reserves again for the next.
  ///
  /// - Returns: An error if one of the caller's budgets has run out.
  package func settleAndRenew(_ usage: TokenUsage, for caller: Caller) async -> APIError? {
    var next = Reservations(money: reservations.withLock { $0?.money })
    await settle(UsageMeter.Reading(usage: usage, isEstimate: false))
    var refusal: APIError?
    if var hold = next.money {
      refusal = await accountant.spend.renew(&hold)
      next.money = hold
    }
    let admission = try? await accountant.tokens.admit(caller, estimate: 1)
    next.tokens = admission?.reservation
    reservations.withLock { [next] in $0 = next }
    guard refusal == nil, admission?.isRefused == true else { return refusal }
    return .rateLimited("Your token budget is exhausted: see X-RateLimit-Reset of a new session.")
  }

  // MARK: Closing

  /// Hands the tracker to a task that outlives the request. That task must call ``close()``.
  package func detach() { isDetached.store(true, ordering: .relaxed) }

  /// Closes the tracker unless it is detached.
  package func requestEnded(throwing error: (any Error)?) async {
    guard !isDetached.load(ordering: .relaxed) else { return }
    if let error {
      span.withLock { $0 }?.recordFailure(error)
      if let error = error as? HTTPUpstreamError { recordTransportFailure(error) }
    }
    await close()
  }

  /// Records the metrics, ends the span, and settles if that is still due. Call it once.
  package func close() async {
    let record = record.withLock { $0 }
    accountant.metrics.record(record)
    span.withLock { $0 }?.end(usage: record.usage.flatMap { $0.isEstimate ? nil : $0.usage })
    await settle(record.usage)
  }

  private func recordTransportFailure(_ error: HTTPUpstreamError) {
    record.withLock { record in
      switch error.kind {
      case .sourceFailed: break
      case .cancelled, .shutDown:
        // The provider may have processed the prompt, so disconnecting early is not free.
        guard record.usage == nil, error.mayHaveBeenProcessed else { return }
        record.usage = .init(usage: TokenUsage(input: record.promptTokens), isEstimate: true)
      default: record.providerFailed = true
      }
    }
  }
}
