import HTTPClient
import JSON
import NIOCore
import NIOHTTP1

/// Sends requests to one provider with one of its API keys, and counts their outcomes.
struct ProviderSender: Sendable {
  let provider: Provider
  let route: LoadBalancer.Route
  let monitor: ProviderMonitor

  /// Returns once the response head has arrived.
  ///
  /// - Parameter parsedBody: The same as `body`, so that tracing need not parse it again.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: ByteBuffer?, parsedBody: JSONNode? = nil
  ) async throws(HTTPUpstreamError) -> ProviderReply {
    try await send(
      call, headers: headers, body: body.map { .bytes([$0]) } ?? .none, parsedBody: parsedBody,
      from: nil)
  }

  /// - Parameter source: Provides a streamed body.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: HTTPUpstreamRequest.Body,
    parsedBody: JSONNode? = nil, from source: (any HTTPBodySource)?
  ) async throws(HTTPUpstreamError) -> ProviderReply {
    var headers = headers
    await call.span?.willSend(
      call, to: provider, headers: &headers, body: body, parsedBody: parsedBody)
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
