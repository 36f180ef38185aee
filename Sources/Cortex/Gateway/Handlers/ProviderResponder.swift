import Accounting
import Core
import HTTPClient
import JSON
import LLMProtocols
import NIOCore
import Providers
import Streaming

/// Turns a provider's response into the response for the client.
struct ProviderResponder: Sendable {
  let reader: BufferedResponseReader

  /// Relays server-sent events as they arrive.
  func streamed(_ reply: ProviderReply, includesUsage: Bool = true, context: RequestContext)
    -> Response
  {
    let upstream = reply.response
    var headers = ForwardedHeaders.toClient(upstream.headers)
    headers.append(("x-accel-buffering", "no"))
    if upstream.header("cache-control") == nil { headers.append(("cache-control", "no-cache")) }
    let relay = EventRelay(
      reply, endpoint: context.endpoint, includesUsage: includesUsage,
      promptTokens: context.usage?.promptTokens ?? 0, ids: context.issuedIDs)
    return Response(status: upstream.status, headers: headers, body: .events(relay))
  }

  /// Relays a body as it arrives, without inspecting it. The usage is estimated from the request.
  func unparsed(_ reply: ProviderReply, context: RequestContext) -> Response {
    Response(
      status: reply.response.status, headers: ForwardedHeaders.toClient(reply.response.headers),
      body: .relayed(reply), usage: estimate(nil, context))
  }

  /// Reads a response in full, to find its usage and to convert it for the client.
  func buffered(_ reply: ProviderReply, context: RequestContext) async throws -> Response {
    let upstream = reply.response
    func failure(_ body: ByteBuffer) -> Response {
      .providerError(
        status: upstream.status, headers: upstream.headers, body: body, context: context)
    }
    if let body = reply.errorBody { return failure(body) }
    let response = try await reader.read(upstream) { body in
      guard upstream.status < 400 else { return failure(body) }
      return try await CPUOffload.run(byteCount: body.readableBytes) { () throws(APIError) in
        if reply.isEventStream {
          reply.span?.recordResponse(stream: body.readableBytesView)
        } else {
          reply.span?.recordResponse(body.readableBytesView)
        }
        guard let translation = reply.translation else {
          return try forward(body, of: reply, context)
        }
        return try Self.translate(Array(buffer: body), of: reply, with: translation, context)
      }
    }
    if let ids = context.issuedIDs, case .bytes(let body) = response.body {
      await CPUOffload.run(byteCount: body.readableBytes) { ids.scan(Array(buffer: body)) }
      await ids.save()
    }
    return response
  }

  /// Names the fields that did not reach the provider, in a response header and in the log.
  static func report(ignoredFields: [String], context: RequestContext) {
    guard !ignoredFields.isEmpty else { return }
    // The names come from the client, so they are encoded and limited.
    let names = ignoredFields.prefix(32).map {
      PercentEncoding.encode(String($0.unicodeScalars.prefix(64)))
    }
    let list = names.joined(separator: ", ")
    context.responseHeaders.append(("cortex-ignored-fields", list))
    context.log.ignoredFields = list
  }

  /// Passes a JSON body on, unless it is an error.
  private func forward(
    _ body: ByteBuffer, of reply: ProviderReply, _ context: RequestContext
  ) throws(APIError) -> Response {
    let root = try ProviderJSON.parse(Array(buffer: body))
    // A response that turns out to be a failure is still paid for.
    let usage = root.flatMap { TokenUsage.find(in: $0) }.map {
      UsageMeter.Reading(usage: $0, isEstimate: false)
    }
    context.outcome.usage = usage
    if context.usage != nil, let error = root.flatMap(ProviderJSON.error) { throw APIError(error) }
    let isEmpty = context.endpoint.isConversation && root.map(ProviderJSON.hasOutput) == false
    return Response(
      status: reply.response.status, headers: ForwardedHeaders.toClient(reply.response.headers),
      body: .bytes(body),
      usage: usage ?? (isEmpty ? nil : estimate(root, context)))
  }

  /// Translates a whole body into the form that the client asked for, whichever form it has.
  private static func translate(
    _ body: [UInt8], of reply: ProviderReply, with translation: Translation,
    _ context: RequestContext
  ) throws(APIError) -> Response {
    let status = reply.response.status
    if reply.isEventStream {
      let (bytes, usage) = try translation.translate(stream: body)
      return .json(bytes, status: status, usage: usage)
    }
    guard let root = try ProviderJSON.parse(body) else {
      throw .badGateway("The provider's response is too large.")
    }
    // A response that turns out to be a failure is still paid for.
    context.outcome.usage = TokenUsage.find(in: root).map { .init(usage: $0, isEstimate: false) }
    guard translation.isStreaming else {
      let (bytes, usage) = try translation.translate(root)
      return .json(bytes, status: status, usage: usage)
    }
    let (bytes, usage) = try translation.translateToStream(root)
    return Response(
      status: status, headers: [("content-type", ServerSentEventEncoder.contentType)],
      body: .bytes(ByteBuffer(bytes: bytes)), usage: usage)
  }

  private func estimate(_ response: JSONNode?, _ context: RequestContext) -> UsageMeter.Reading {
    UsageEstimator.estimate(
      context.endpoint, path: context.call.path, promptTokens: context.usage?.promptTokens ?? 0,
      response: response)
  }
}
