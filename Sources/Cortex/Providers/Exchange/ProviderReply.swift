package import HTTPClient
import JSON
package import LLMProtocols
package import NIOCore

/// A response whose head has arrived, and the provider that sends it.
package final class ProviderReply: Sendable {
  private let sender: ProviderSender
  private let call: ProviderCall
  package let response: HTTPUpstreamResponse
  /// Set if the request was translated, and so the response must be too.
  package let translation: Translation?
  /// The fields of the request that translation or a repair left out.
  package let ignoredFields: [String]
  /// The tier, speed and region that were sent, which a translation or a repair may have removed.
  package let variant: PriceVariant
  /// Nil unless it is the response to a streamed generation request.
  package let plan: GenerationPlan?
  /// The body of an error response, if it has already been read.
  package let errorBody: ByteBuffer?
  /// Whether the events of a forwarded Responses stream may lack required fields.
  package let repairsResponsesEvents: Bool

  init(
    _ response: HTTPUpstreamResponse, from sender: ProviderSender, to call: ProviderCall,
    request: PreparedRequest? = nil, errorBody: ByteBuffer? = nil
  ) {
    self.sender = sender
    self.call = call
    self.response = response
    self.errorBody = errorBody
    translation = request?.translation
    ignoredFields = request?.ignoredFields ?? []
    variant = request.map { PriceVariant($0.body.root) } ?? PriceVariant()
    plan = request?.plan
    repairsResponsesEvents = request?.quirks.repairsResponsesEvents ?? false
  }

  package var provider: Provider { sender.provider }
  package var placement: Placement { sender.placement }
  package var span: GenAISpan? { call.span }

  /// Counts a body that has stalled against the provider's health.
  package func recordStall() { provider.health.record(.timeout, sender.route.quota, of: call) }

  package var contentLength: Int? { response.header("content-length").flatMap { Int($0) } }

  /// Whether this is a successful response with server-sent events.
  package var isEventStream: Bool {
    let type = (response.header("content-type") ?? "").utf8
    return (200..<300).contains(response.status)
      && type.starts(with: "text/event-stream".utf8) { $0 | 0x20 == $1 }
  }

  /// Whether the body is a single JSON value, which excludes types such as `application/jsonl`.
  package var isJSON: Bool {
    let contentType = response.header("content-type")?.lowercased() ?? ""
    let type = contentType.prefix { $0 != ";" && $0 != " " }
    return type == "application/json" || type == "text/json" || type.hasSuffix("+json")
  }
}

extension APIError {
  package static let providerUnreachable = badGateway("The provider cannot be reached.")
  package static let providerTimedOut = gatewayTimeout("The provider did not respond in time.")

  /// Describes a transport failure to the client, without host names.
  package init(_ error: HTTPUpstreamError) {
    self =
      switch error.kind {
      case .notConnected, .configuration: .providerUnreachable
      case .closed, .evicted: .badGateway("The provider closed the connection without a response.")
      case .malformed: .badGateway("The provider's response is malformed.")
      case .timedOut: .providerTimedOut
      case .busy: .unavailable("Too many requests are waiting for the provider.")
      case .shutDown: .stopping
      case .sourceFailed, .cancelled: .internal()
      }
  }

  /// Converts a provider's error response. A 401 or 402 becomes a 502, because the client would take
  /// it for a problem of its own API key or budget.
  package init(providerStatus status: Int, body: ByteBuffer) {
    self =
      switch status {
      case 401: .badGateway("The provider rejected the gateway's API key.")
      case 402: .badGateway("The gateway's account at the provider has no credit.")
      default: .upstream(status: status, body: Array(body.readableBytesView))
      }
  }
}
