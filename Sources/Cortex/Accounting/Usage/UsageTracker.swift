package import LLMProtocols
import NIOHTTP1
package import Providers
import Synchronization

/// Tracks one request's LLM tokens and their cost, from the reservation in the user's budgets to the
/// final charge.
///
/// To *settle* a request is to charge the tokens used and release the rest of its reservations. An
/// agent or a realtime session is also charged after each round, and then reserves for the next.
package final class UsageTracker: Sendable {
  /// What has been charged for a request.
  package struct Charged: Sendable {
    /// Nil if nothing was served.
    package fileprivate(set) var usage: TokenUsage?
    /// Nil without a price.
    package fileprivate(set) var cost: Money?
    /// Whether the usage or the price was estimated.
    package fileprivate(set) var isEstimate = false
    /// The usage as it was passed in, before any estimate was completed.
    fileprivate var measured = TokenUsage()
  }

  /// What must be written to the budgets' stores. It is a class, because an async function reserves
  /// space for every copy that it might make.
  private final class Due: Sendable {
    let reservation: TokenReservation
    let usedTokens: Int
    let bill: SpendLimiter.Bill

    init(_ reservation: TokenReservation, usedTokens: Int, bill: SpendLimiter.Bill) {
      self.reservation = reservation
      self.usedTokens = usedTokens
      self.bill = bill
    }
  }

  private let caller: Caller
  private let endUser: String?
  private let accountant: Accountant
  private let record: Mutex<UsageRecord>
  /// `nil` once they are settled.
  private let reservations: Mutex<Accountant.Reservations?>
  private let settled = Mutex(Charged())
  private let span = Mutex<GenAISpan?>(nil)

  init(
    _ record: UsageRecord, of caller: Caller, reservations: Accountant.Reservations,
    accountant: Accountant
  ) {
    self.record = Mutex(record)
    self.accountant = accountant
    self.caller = caller
    endUser = reservations.money.endUser
    self.reservations = Mutex(reservations)
  }

  package var charged: Charged { settled.withLock { $0 } }

  /// The upstreams that may serve the request; nil if all may.
  package var upstreams: [String]? {
    reservations.withLock { $0?.money.quote.flatMap { $0.gaps.isEmpty ? nil : $0.upstreams } }
  }

  /// The estimated size of the prompt.
  package var promptTokens: Int { record.withLock { $0.promptTokens } }

  /// Makes the tracker report failures and usage to a span, and end it.
  package func attach(_ span: GenAISpan) { self.span.withLock { $0 = span } }

  // MARK: What happened

  /// Replaces the estimated size of a prompt that was forwarded as it arrived.
  package func recordUpload(tokens: Int) { record.withLock { $0.promptTokens = tokens } }

  /// Records whose prices apply from now on.
  ///
  /// - Parameter reply: The provider's response, which knows what was sent.
  package func recordProvider(_ name: String, reply: ProviderReply? = nil) {
    record.withLock { record in
      record.provider = name
      record.variant = reply?.variant ?? PriceVariant()
      record.plan = reply?.plan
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
    var record = completedRecord(with: outcome)
    let charged = charged
    let isEstimate = record.usage?.isEstimate != false
    record.usage = charged.usage.map { UsageMeter.Reading(usage: $0, isEstimate: isEstimate) }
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
    guard let due = takeDue(of: total) else { return }
    if accountant.tokens.isLocal {
      await accountant.tokens.settle(due.reservation, used: due.usedTokens)
      return await accountant.spend.settle(due.bill)
    }
    // At once, so that both commands share one round trip to Redis.
    async let tokens: Void = accountant.tokens.settle(due.reservation, used: due.usedTokens)
    await accountant.spend.settle(due.bill)
    await tokens
  }

  /// Takes the reservations, and prices what is due. Returns nil if they are already settled.
  ///
  /// Inlined, its variables would be on the stack of the connection's task, which never shrinks.
  @inline(never)
  private func takeDue(of total: UsageMeter.Reading?) -> Due? {
    guard let reserved = reservations.withLock({ $0.take() }) else { return nil }
    let record = takeUncharged(of: total, reserved)
    let used = record.usage.map { max($0.usage.total, $0.usage.input + $0.usage.output) } ?? 0
    return Due(reserved.tokens, usedTokens: used, bill: bill(reserved.money, record))
  }

  /// Returns the record with the part of `total` that is due, and learns from it for later estimates.
  private func takeUncharged(of total: UsageMeter.Reading?, _ reserved: Accountant.Reservations)
    -> UsageRecord
  {
    var record = record.withLock { $0 }
    guard let total else { return record }
    var usage = total.usage - settled.withLock { exchange(&$0.measured, with: total.usage) }
    if usage.output > 0 || record.isAbandoned { accountant.prompts.record(reserved.prompt) }
    if !total.isEstimate {
      accountant.rates.record(usage, of: record)
    } else if record.endpoint.isConversation {
      reserved.prompt.addCache(to: &usage)
      accountant.rates.addHidden(to: &usage, of: record, byDefault: reserved.money.quote?.reasons)
    }
    settled.withLock { $0.usage = ($0.usage ?? TokenUsage()) + usage }
    record.usage = UsageMeter.Reading(usage: usage, isEstimate: total.isEstimate)
    return record
  }

  /// Prices the record's usage, and adds the cost to ``charged`` and the metrics.
  private func bill(_ hold: SpendLimiter.Hold, _ record: UsageRecord) -> SpendLimiter.Bill {
    guard let reading = record.usage, !reading.usage.isEmpty else {
      return SpendLimiter.Bill(releasing: hold)
    }
    let bill = accountant.spend.bill(hold, reading, record: record)
    let charge = bill.charge
    settled.withLock { settled in
      if let charge { settled.cost = (settled.cost ?? .zero) + charge.amount }
      if reading.isEstimate || charge?.isEstimate == true { settled.isEstimate = true }
    }
    if hold.quote != nil { accountant.metrics.recordCost(charge?.amount, of: record) }
    return bill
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
    let call = ProviderCall(method: .POST, path: "", model: model)
    let caller = try accountant.users.refreshed(caller, using: model)
    var cost = cost
    cost.endUser = endUser
    // A refusal has settled the IDs of `wanted`, so later usage needs others.
    var next = try accountant.reservations(for: caller, call, cost)
    let wanted = try accountant.reservations(for: caller, call, cost)
    await charge(total)
    defer { reservations.withLock { [next] in $0 = next } }
    let (admission, reserved) = try await accountant.reserve(wanted)
    guard let reserved else { throw admission.error }
    next = reserved
  }
}
