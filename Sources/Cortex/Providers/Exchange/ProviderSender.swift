import Core
package import HTTPClient
package import JSON
import LLMProtocols
package import NIOCore
package import NIOHTTP1

/// Sends requests to one provider with one of its API keys, and counts their outcomes.
package struct ProviderSender: Sendable {
  package let provider: Provider
  let route: LoadBalancer.Route

  /// The provider's name for the requested model.
  package var model: String? { route.quota.model }

  var placement: Placement {
    Placement(
      upstream: provider.name,
      key: provider.configuration.keys.first { $0.secret == route.quota.key }?.source ?? "")
  }

  /// Returns once the response head has arrived, whatever its status.
  ///
  /// - Parameter parsedBody: The same as `body`, if that is a request of the Messages API.
  /// - Throws: If no response arrives, or the task is cancelled.
  package func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: ByteBuffer?, parsedBody: JSONNode? = nil
  ) async throws(HTTPUpstreamError) -> ProviderReply {
    let response = try await response(
      to: call, headers: headers, body: body.map { .bytes([$0]) } ?? .none, parsedBody: parsedBody)
    return ProviderReply(response, from: self, to: call)
  }

  /// - Parameters:
  ///   - parsedBody: The same as `body`, so that it need not be parsed again.
  ///   - source: Provides a streamed body.
  func response(
    to call: ProviderCall, headers: HTTPHeaders, body: HTTPUpstreamRequest.Body,
    parsedBody: JSONNode? = nil, from source: (any HTTPBodySource)? = nil
  ) async throws(HTTPUpstreamError) -> HTTPUpstreamResponse {
    var headers = headers
    await call.span?.willSend(
      call, to: provider, headers: &headers, body: body, parsedBody: parsedBody)
    var request = provider.request(
      for: call, key: route.quota.key, headers: headers, body: body, parsedBody: parsedBody)
    request.cancellationDelay = call.readOnTime
    // A response that was read on can ask for a failover, which no client waits for.
    if Task.isCancelled {
      throw HTTPUpstreamError(
        .cancelled, provider.origin, "was cancelled", mayHaveBeenProcessed: false)
    }
    do throws(HTTPUpstreamError) {
      // Requests that run no model need no slot.
      if let slots = provider.slots, call.endpoint != .models,
        call.endpoint != .other || call.model != nil
      {
        try await acquire(slots)
        request.onFinish = { slots.release() }
      }
      // A signature is valid for five minutes, so it is made after the wait for a slot.
      do throws(HTTPUpstreamError) {
        try await provider.authorize(&request)
      } catch {
        request.onFinish?()
        throw error
      }
      let response = try await provider.upstream.send(request, from: source)
      provider.monitor.record(response)
      call.span?.recordStatus(response.status)
      return response
    } catch {
      provider.monitor.record(error)
      throw error
    }
  }

  /// Records that the provider has responded without a fault.
  func recordSuccess(_ endpoint: Endpoint) {
    guard provider.health.recordSuccess(route.quota, endpoint) else { return }
    provider.monitor.recordHealth(isHealthy: true, model: model)
  }

  /// Records that a call got no response, unless the gateway itself is the reason.
  func record(_ error: HTTPUpstreamError, of call: ProviderCall) {
    switch error.kind {
    case .busy, .shutDown, .sourceFailed: break
    case .cancelled where !error.mayHaveBeenProcessed: break
    default:
      provider.health.record(
        error.kind == .timedOut ? .timeout : .noResponse, route.quota, of: call)
    }
  }

  private func acquire(_ slots: AsyncSemaphore) async throws(HTTPUpstreamError) {
    do {
      try await slots.acquire(until: .now + provider.configuration.responseTimeout)
    } catch {
      throw HTTPUpstreamError(
        error == .cancelled ? .cancelled : .busy, provider.origin, "has no free slot",
        mayHaveBeenProcessed: false)
    }
  }
}
