import HTTPClient
import HTTPServer
import LLMProtocols

/// What a request has cost, settled when its answer is over.
struct Bill: Sendable {
  let endpoint: Endpoint
  /// As the client calls it; empty: it did not say.
  let model: String
  let user: String
  let start: ContinuousClock.Instant
  /// What is held of the user's budget until then; nil: nothing, or it is settled.
  var reservation: TokenReservation?
  /// What was spent; nil: nothing was generated.
  var usage: UsageMeter.Reading?
  /// When the first part of the answer was there.
  var firstPart: ContinuousClock.Instant?
  /// The provider did not answer, or not to the end.
  var hasFailed = false
  /// Nobody has waited for the end of it, or could: nothing can be said of the provider.
  var isAbandoned = false
  /// What the prompt probably costs.
  var promptTokens: Int
  /// The right to ask for cheap processing, which the breaker gave.
  var flex: FlexCall?

  /// A call that the breaker has let through.
  struct FlexCall: Sendable {
    let ticket: CircuitBreaker.Ticket
    let kind: CallKind
  }
}

extension Bill {
  /// The answer has ended with this error.
  mutating func fail(_ error: APIError) {
    if error.error == APIError.stopping.error {
      isAbandoned = true
    } else {
      note(status: error.status)
    }
  }

  /// What a client has done wrong is no failure of the provider's: anybody could open the breaker.
  mutating func note(status: Int) { hasFailed = status == 401 || status == 429 || status >= 500 }

  /// The request has come to no answer.
  mutating func note(_ error: any Error) {
    switch error {
    case let error as HTTPUpstreamError where ![.cancelled, .shutDown].contains(error.kind):
      hasFailed = error.kind != .sourceFailed
    case let error as HTTPUpstreamError:
      isAbandoned = true
      // The provider has worked on it, or may have: who leaves early does not go free.
      if usage == nil, error.mayHaveRun {
        usage = UsageMeter.Reading(usage: TokenUsage(input: promptTokens), isEstimate: true)
      }
    case is CancellationError, HTTPFault.closed: isAbandoned = true
    default: break
    }
  }
}

extension GatewayService {
  /// Counts what a request has cost, and gives back what was held for it beyond that: once, and
  /// before its client can tell that the answer is whole, so that what it asks for next finds it
  /// counted. Waits for the store no longer than for an admission.
  func settle(_ bill: inout Bill?) async {
    guard let reservation = bill?.reservation.take() else { return }
    await budgets.settle(reservation, used: bill?.usage?.usage.spent ?? 0)
  }

  /// Settles what is not settled yet, and tells the breaker how it went.
  func close(_ bill: Bill) async {
    metrics.count(bill)
    var open: Bill? = bill
    await settle(&open)
    guard let flex = bill.flex else { return }
    let outcome: Circuit.Outcome =
      if bill.isAbandoned {
        .abandoned
      } else if bill.hasFailed {
        .failure
      } else if let first = bill.firstPart {
        .success(flex.kind, latency: first - bill.start)
      } else {
        .abandoned
      }
    await breaker.settle(flex.ticket, outcome)
  }
}
