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
  private let caller: Caller
  private let accountant: Accountant
  private let record: Mutex<UsageRecord>
  /// `nil` once they are settled.
  private let reservations: Mutex<Accountant.Reservations?>
  private let settled = Mutex<(usage: TokenUsage, cost: Money?)>((TokenUsage(), nil))
  private let span = Mutex<GenAISpan?>(nil)
  private let isDetached = Atomic(false)

  init(
    _ record: UsageRecord, of caller: Caller, reservations: Accountant.Reservations,
    accountant: Accountant
  ) {
    self.record = Mutex(record)
    self.accountant = accountant
    self.caller = caller
    self.reservations = Mutex(reservations)
  }

  /// What has been charged so far. The cost is `nil` without a price.
  package var charged: (usage: TokenUsage, cost: Money?) { settled.withLock { $0 } }

  /// Whether the caller's API key has been revoked or has expired since the admission.
  package var isRevoked: Bool {
    accountant.keys.map { (try? $0.refreshed(caller, using: nil)) == nil } ?? false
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
  package func recordProvider(_ name: String, serviceTier: String? = nil) {
    record.withLock { record in
      record.provider = name
      record.serviceTier = serviceTier
    }
  }

  /// Records that the first part of the response is ready.
  package func recordFirstToken() { record.withLock { $0.firstToken = SystemTime().now } }

  /// Records the total so far. It is charged at the end, unless the request has been settled.
  package func recordUsage(_ usage: UsageMeter.Reading?) { record.withLock { $0.usage = usage } }

  /// Records the status of a failed response. A client's mistake is no failure of the provider.
  package func recordFailure(status: Int) {
    record.withLock { $0.providerFailed = [401, 402, 429].contains(status) || status >= 500 }
  }

  /// Records the error that ended a response while it was being generated.
  package func recordFailure(_ error: any Error) {
    span.withLock { $0 }?.recordFailure(error)
    if let error = error as? APIError, error.error != APIError.stopping.error {
      recordFailure(status: error.status)
    }
  }

  // MARK: Charging

  /// Charges the part of `total` that earlier rounds have not, and releases the reservations. If the
  /// task is cancelled or the store fails, that continues in the background.
  package func settle(_ total: UsageMeter.Reading?) async {
    guard let reserved = reservations.withLock({ $0.take() }) else { return }
    let reading = total.map { total in
      let before = settled.withLock { exchange(&$0.usage, with: total.usage) }
      return UsageMeter.Reading(usage: total.usage - before, isEstimate: total.isEstimate)
    }
    guard let hold = reserved.money else { return await settle(reserved.tokens, reading) }
    // At once, so that both commands share one round trip to Redis.
    async let tokens: Void = settle(reserved.tokens, reading)
    await settle(hold, reading)
    await tokens
  }

  private func settle(_ tokens: TokenReservation, _ reading: UsageMeter.Reading?) async {
    let used = reading.map { max($0.usage.total, $0.usage.input + $0.usage.output) }
    await accountant.tokens.settle(tokens, used: used ?? 0)
  }

  private func settle(_ hold: SpendLimiter.Hold, _ reading: UsageMeter.Reading?) async {
    guard let reading, reading.usage != TokenUsage() else {
      return await accountant.spend.release(hold)
    }
    var record = record.withLock { $0 }
    record.usage = reading
    let cost = await accountant.spend.settle(hold, usage: reading.usage, record: record)
    if let cost { settled.withLock { $0.cost = ($0.cost ?? .zero) + cost } }
    accountant.metrics.recordCost(cost, of: record)
  }

  /// Charges the rounds of an agent or a realtime session so far, and reserves for the next.
  ///
  /// - Parameters:
  ///   - total: The usage of all earlier rounds.
  ///   - cost: What the next is expected to use.
  /// - Throws: `CancellationError`, or `APIError` if the key is no longer valid or a budget refuses.
  ///   What is used after that is still charged.
  package func beginRound(after total: UsageMeter.Reading, expecting cost: RequestCost) async throws
  {
    let model = record.withLock { $0.model.isEmpty ? nil : $0.model }
    let caller = try accountant.keys?.refreshed(caller, using: model) ?? caller
    // A refusal has settled the IDs of `wanted`, so later usage needs others.
    var next = try accountant.reservations(for: caller, model: model, cost)
    let wanted = try accountant.reservations(for: caller, model: model, cost)
    await settle(total)
    defer { reservations.withLock { [next] in $0 = next } }
    let (admission, reserved) = try await accountant.reserve(wanted, for: caller)
    guard let reserved else { throw admission.error }
    next = reserved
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
