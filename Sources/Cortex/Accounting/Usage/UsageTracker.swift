package import LLMProtocols
package import Providers
import Synchronization

/// Tracks one request's LLM tokens and their cost, from the reservation in the user's budgets to the
/// final charge.
///
/// To *settle* a request is to charge the tokens used and release the rest of its reservations. An
/// agent or a realtime session is also charged after each round, and then reserves for the next.
package final class UsageTracker: Sendable {
  private let caller: Caller
  private let accountant: Accountant
  private let record: Mutex<UsageRecord>
  /// `nil` once they are settled.
  private let reservations: Mutex<Accountant.Reservations?>
  private let settled = Mutex<(usage: TokenUsage, cost: Money?)>((TokenUsage(), nil))
  private let span = Mutex<GenAISpan?>(nil)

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

  /// The estimated size of the prompt.
  package var promptTokens: Int { record.withLock { $0.promptTokens } }

  /// Makes the tracker report failures and usage to a span, and end it.
  package func attach(_ span: GenAISpan) { self.span.withLock { $0 = span } }

  // MARK: What happened

  /// Estimates the prompt from the size of audio that was forwarded as it arrived.
  package func recordAudioUpload(bytes: Int) {
    record.withLock { $0.promptTokens = MediaEstimate.inputAudioTokens(bytes: bytes) }
  }

  /// Records whose prices apply from now on.
  ///
  /// - Parameters:
  ///   - name: The provider that has responded.
  ///   - variant: The tier, speed and region that were sent to it.
  package func recordProvider(_ name: String, variant: PriceVariant = PriceVariant()) {
    record.withLock { record in
      record.provider = name
      record.variant = variant
    }
  }

  // MARK: Charging

  /// Charges what is still due, and releases the reservations. If the task is cancelled or the store
  /// fails, that continues in the background.
  package func settle(_ outcome: RequestOutcome) async {
    await charge(completedRecord(with: outcome).usage)
  }

  /// Records the metrics and ends the span. Call it once, when the response has ended.
  package func report(_ outcome: RequestOutcome) {
    let record = completedRecord(with: outcome)
    accountant.metrics.record(record)
    guard let span = span.withLock({ $0 }) else { return }
    if let failure = outcome.failure { span.recordFailure(failure) }
    span.end(usage: record.usage.flatMap { $0.isEstimate ? nil : $0.usage })
  }

  private func completedRecord(with outcome: RequestOutcome) -> UsageRecord {
    record.withLock { record in
      record.complete(with: outcome)
      return record
    }
  }

  /// Charges the part of `total` that earlier rounds have not, and releases the reservations.
  private func charge(_ total: UsageMeter.Reading?) async {
    guard let reserved = reservations.withLock({ $0.take() }) else { return }
    let reading = total.map { total in
      let before = settled.withLock { exchange(&$0.usage, with: total.usage) }
      return UsageMeter.Reading(usage: total.usage - before, isEstimate: total.isEstimate)
    }
    // At once, so that both commands share one round trip to Redis.
    async let tokens: Void = charge(reserved.tokens, reading)
    await charge(reserved.money, reading)
    await tokens
  }

  private func charge(_ tokens: TokenReservation, _ reading: UsageMeter.Reading?) async {
    let used = reading.map { max($0.usage.total, $0.usage.input + $0.usage.output) }
    await accountant.tokens.settle(tokens, used: used ?? 0)
  }

  private func charge(_ hold: SpendLimiter.Hold, _ reading: UsageMeter.Reading?) async {
    guard let reading, !reading.usage.isEmpty else {
      return await accountant.spend.release(hold)
    }
    var record = record.withLock { $0 }
    record.usage = reading
    let cost = await accountant.spend.settle(hold, usage: reading.usage, record: record)
    if let cost { settled.withLock { $0.cost = ($0.cost ?? .zero) + cost } }
    if hold.isPriced { accountant.metrics.recordCost(cost, of: record) }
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
    await charge(total)
    defer { reservations.withLock { [next] in $0 = next } }
    let (admission, reserved) = try await accountant.reserve(wanted)
    guard let reserved else { throw admission.error }
    next = reserved
  }
}
