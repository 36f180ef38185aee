import HTTPClient
import NIOCore
import NIOHTTP1

/// Sends requests to one provider with one of its API keys, and counts their outcomes.
struct ProviderSender: Sendable {
  let provider: Provider
  let route: LoadBalancer.Route
  let monitor: ProviderMonitor

  /// Returns once the response head has arrived.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: ByteBuffer?
  ) async throws(HTTPUpstreamError) -> ProviderReply {
    try await send(call, headers: headers, body: body.map { .bytes([$0]) } ?? .none, from: nil)
  }

  /// - Parameter source: Provides a streamed body.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: HTTPUpstreamRequest.Body,
    from source: (any HTTPBodySource)?
  ) async throws(HTTPUpstreamError) -> ProviderReply {
    var headers = headers
    await call.span?.willSend(call, to: provider, headers: &headers, body: body)
    do throws(HTTPUpstreamError) {
      let response = try await provider.send(
        call, key: route.quota.key, headers: headers, body: body, from: source)
      monitor.record(response, of: provider.name)
      call.span?.recordStatus(response.status)
      return ProviderReply(response, from: provider, to: call)
    } catch {
      monitor.record(error, of: provider.name)
      throw error
    }
  }
}
