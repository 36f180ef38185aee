package import HTTPClient
import JSON
package import NIOCore
package import NIOHTTP1

/// Sends requests to one provider with one of its API keys, and counts their outcomes.
package struct ProviderSender: Sendable {
  package let provider: Provider
  let route: LoadBalancer.Route

  /// The provider's name for the requested model.
  package var model: String? { route.quota.model }

  /// Returns once the response head has arrived, whatever its status.
  ///
  /// - Throws: If no response arrives, or the task is cancelled.
  package func send(
    _ call: ProviderCall, headers: HTTPHeaders, body: ByteBuffer?
  ) async throws(HTTPUpstreamError) -> ProviderReply {
    let response = try await response(
      to: call, headers: headers, body: body.map { .bytes([$0]) } ?? .none)
    return ProviderReply(response, from: provider, to: call)
  }

  /// - Parameters:
  ///   - parsedBody: The same as `body`, so that tracing need not parse it again.
  ///   - source: Provides a streamed body.
  func response(
    to call: ProviderCall, headers: HTTPHeaders, body: HTTPUpstreamRequest.Body,
    parsedBody: JSONNode? = nil, from source: (any HTTPBodySource)? = nil
  ) async throws(HTTPUpstreamError) -> HTTPUpstreamResponse {
    var headers = headers
    await call.span?.willSend(
      call, to: provider, headers: &headers, body: body, parsedBody: parsedBody)
    let request = provider.request(for: call, key: route.quota.key, headers: headers, body: body)
    do throws(HTTPUpstreamError) {
      let response = try await provider.upstream.send(request, from: source)
      provider.monitor.record(response)
      call.span?.recordStatus(response.status)
      return response
    } catch {
      provider.monitor.record(error)
      throw error
    }
  }
}
