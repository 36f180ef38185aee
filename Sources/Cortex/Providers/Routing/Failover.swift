import HTTPClient
import LLMProtocols
import NIOCore

/// Collects the outcomes of one pass over a request's routes, and decides how far to go on.
struct Failover {
  enum Step {
    case stop
    /// The outcome concerns only the API key, so the provider's other keys are tried too.
    case nextKey
    case nextProvider
  }

  /// The providers that failed after they may have begun to generate. Sending the request to one of
  /// them again could make it charge twice.
  private(set) var spentProviders: Set<Int> = []
  private let call: ProviderCall
  /// The delay that the last provider tried asks for, or `nil` if its outcome allows no retry.
  private(set) var minimumRetryDelay: Duration?
  /// The response that is most useful to the client so far.
  private var best: ProviderReply?
  /// The last failure without a usable response.
  private var failure: (any Error)?
  /// The first response from a provider that lacks the path, the model or the stored state.
  private var miss: ProviderReply?
  /// Why the request could not be written for the first provider that was skipped.
  private var refusal: APIError?

  init(_ call: ProviderCall) { self.call = call }

  mutating func record(
    _ reply: ProviderReply, _ fault: ProviderFault?, from route: LoadBalancer.Route
  ) -> Step {
    let status = reply.response.status
    if fault == .missingModel || isMiss(reply) {
      if miss == nil { miss = reply } else { reply.response.close() }
      return .nextKey
    }
    minimumRetryDelay =
      call.isRepeatable && [502, 503, 529].contains(status)
      ? reply.response.retryAfter ?? .zero : nil
    if fault == .server, status != 502 { spentProviders.insert(route.index) }
    let step = step(after: fault)
    if let best, step != .stop, Self.isMoreUseful(best.response, than: reply.response) {
      reply.response.close()
    } else {
      best?.response.close()
      best = reply
    }
    // The remaining routes have even longer cooldowns.
    return status == 429 && route.isCoolingDown ? .stop : step
  }

  mutating func record(_ error: HTTPUpstreamError, from route: LoadBalancer.Route) -> Step {
    failure = error
    minimumRetryDelay = !error.mayHaveBeenProcessed && error.kind == .notConnected ? .zero : nil
    if error.mayHaveBeenProcessed { spentProviders.insert(route.index) }
    let isSafeToRepeat = !error.mayHaveBeenProcessed || call.isRepeatable
    return error.kind != .cancelled && isSafeToRepeat ? .nextProvider : .stop
  }

  mutating func record(_ failure: ResponseCheck.Failure, from route: LoadBalancer.Route) -> Step {
    self.failure = failure.error
    minimumRetryDelay = nil
    spentProviders.insert(route.index)
    return step(after: failure.fault)
  }

  private func step(after fault: ProviderFault?) -> Step {
    switch fault {
    case .account, .rateLimit, .missingModel: .nextKey
    case .overloaded: .nextProvider
    case .server: call.isRepeatable ? .nextProvider : .stop
    case nil: .stop
    }
  }

  mutating func record(_ error: APIError) -> Step {
    refusal = refusal ?? error
    return .nextProvider
  }

  /// Whether the result is a failure of a provider, and not its answer to the request.
  var hasServerFailed: Bool {
    if let best { return best.response.status >= 500 && best.response.status != 501 }
    return (failure as? HTTPUpstreamError).map { $0.kind != .cancelled } ?? false
  }

  var retryAfter: Duration? { best?.response.retryAfter }

  /// Returns the response for the client, and closes the others.
  func result() throws -> ProviderReply {
    if let failure, best == nil || (failure as? HTTPUpstreamError)?.kind == .cancelled {
      close()
      throw failure
    }
    if best != nil { miss?.response.close() }
    guard let reply = best ?? miss else { throw refusal ?? APIError.internal() }
    return reply
  }

  func close() {
    best?.response.close()
    miss?.response.close()
  }

  /// OpenAI reports an unknown `previous_response_id` or a foreign response ID with status 400.
  private func isMiss(_ reply: ProviderReply) -> Bool {
    switch reply.response.status {
    case 404, 410: return true
    case 405, 501: return call.usesStoredState || !call.endpoint.isConversation
    case 400 where call.usesStoredState:
      guard let body = reply.errorBody else { return call.path.hasPrefix("responses/") }
      let text = String(decoding: body.readableBytesView.prefix(4096), as: UTF8.self).lowercased()
      return ["not found", "not_found", "does not exist", "previous_response"].contains {
        text.contains($0)
      }
    default: return false
    }
  }

  /// Whether an error response tells the client more about what to do next than another does.
  private static func isMoreUseful(_ one: HTTPUpstreamResponse, than other: HTTPUpstreamResponse)
    -> Bool
  {
    let ranks = [429: 2, 503: 1, 529: 1]
    let rank = ranks[one.status] ?? 0
    let otherRank = ranks[other.status] ?? 0
    guard rank == otherRank else { return rank > otherRank }
    guard let delay = one.retryAfter else { return false }
    return other.retryAfter.map { delay < $0 } ?? true
  }
}
