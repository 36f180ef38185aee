import Core
import HTTPClient
import HTTPServer
import JSON
import LLMProtocols
import NIOCore

/// Turns a provider's response into the response for the client.
struct ProviderResponder: Sendable {
  let reader: BufferedResponseReader
  let streamer: EventStreamer

  /// Relays server-sent events as they arrive.
  func streamed(
    _ reply: ProviderReply, _ translator: some EventTranslator, context: RequestContext
  ) -> Response {
    log(reply, context)
    let upstream = reply.response
    var headers = ForwardedHeaders.toClient(upstream.headers)
    headers.append(("x-accel-buffering", "no"))
    if upstream.header("cache-control") == nil { headers.append(("cache-control", "no-cache")) }
    let source = EventRelay(reply, translator, promptTokens: context.usage.promptTokens)
    return streamer.response(
      from: source, status: upstream.status, headers: headers, context: context)
  }

  /// Reads a JSON response in full, to find its usage and restore the client's name for the model.
  func buffered(_ reply: ProviderReply, context: RequestContext) async throws -> Response {
    try await buffered(reply, context: context) { body throws(APIError) in
      let root: JSONNode?
      do throws(APIError) {
        root = try ProviderJSON.parse(Array(body.readableBytesView))
      } catch {
        context.usage.update { $0.providerFailed = true }
        throw error
      }
      let usage = root.flatMap { TokenUsage.find(in: $0) }
      let renamed = reply.modelAlias.flatMap { ProviderJSON.replacingModel(in: root, with: $0) }
      return Response(
        status: reply.response.status, headers: ForwardedHeaders.toClient(reply.response.headers),
        body: .bytes(renamed.map { ByteBuffer(bytes: $0) } ?? body),
        usage: usage.map { UsageMeter.Reading(usage: $0, isEstimate: false) }
          ?? estimate(root, context))
    }
  }

  /// Names the fields that did not reach the provider, in a response header.
  static func report(ignoredFields: [String], context: RequestContext) {
    guard let names = headerValue(listing: ignoredFields) else { return }
    context.writer.addHeaders([("cortex-ignored-fields", names)])
  }

  /// Translates a response from the provider's API into the client's.
  func translated(
    _ reply: ProviderReply, _ translation: Translation, context: RequestContext
  ) async throws -> Response {
    if reply.isEventStream, translation.isStreaming {
      return streamed(reply, translation.makeStreamTranslator(), context: context)
    }
    return try await buffered(reply, context: context) { body throws(APIError) in
      do throws(APIError) {
        return try Self.translate(Array(body.readableBytesView), of: reply, with: translation)
      } catch {
        context.usage.update { $0.providerFailed = true }
        throw error
      }
    }
  }

  /// Translates a whole body into the form that the client asked for, whichever form it has.
  private static func translate(
    _ body: [UInt8], of reply: ProviderReply, with translation: Translation
  ) throws(APIError) -> Response {
    let status = reply.response.status
    if reply.isEventStream {
      let (bytes, usage) = try translation.translate(stream: body)
      return .json(bytes, status: status, usage: usage)
    }
    guard let root = try ProviderJSON.parse(body) else {
      throw .badGateway("The provider's response is too large.")
    }
    guard translation.isStreaming else {
      let (bytes, usage) = try translation.translate(root)
      return .json(bytes, status: status, usage: usage)
    }
    let (bytes, usage) = try translation.translateToStream(root)
    return Response(
      status: status, headers: [("content-type", ServerSentEventEncoder.contentType)],
      body: .bytes(ByteBuffer(bytes: bytes)), usage: usage)
  }

  /// The names come from the client, so they are encoded and limited. Returns `nil` for none.
  private static func headerValue(listing names: [String]) -> String? {
    let names = names.prefix(32).map {
      PercentEncoding.encode(String($0.unicodeScalars.prefix(64)))
    }
    return names.isEmpty ? nil : names.joined(separator: ", ")
  }

  /// Reads a response in full and converts it with `transform`, unless it is an error.
  private func buffered(
    _ reply: ProviderReply, context: RequestContext,
    transform: (ByteBuffer) throws(APIError) -> Response
  ) async throws -> Response {
    log(reply, context)
    let upstream = reply.response
    func failure(_ body: ByteBuffer) -> Response {
      .providerError(
        status: upstream.status, headers: upstream.headers, body: body, context: context)
    }
    if let body = reply.errorBody { return failure(body) }
    return try await context.usage.withProbeLease {
      try await reader.read(upstream) { body in
        guard upstream.status < 400 else { return failure(body) }
        return try await CPUOffload.run(byteCount: body.readableBytes) { () throws(APIError) in
          reply.span?.recordResponse(body.readableBytesView)
          return try transform(body)
        }
      }
    }
  }

  /// Relays a body as it arrives, without inspecting it. The usage is estimated from the request.
  func unparsed(_ reply: ProviderReply, context: RequestContext) -> Response {
    log(reply, context)
    return Response(
      status: reply.response.status, headers: ForwardedHeaders.toClient(reply.response.headers),
      body: .stream(length: reply.contentLength) {
        while let bytes = try await reply.response.next() {
          try await context.exchange.write(bytes)
        }
        try await context.exchange.finish()
      },
      usage: estimate(nil, context))
  }

  private func estimate(_ response: JSONNode?, _ context: RequestContext) -> UsageMeter.Reading {
    UsageEstimator.estimate(
      context.endpoint, path: context.call.path, promptTokens: context.usage.promptTokens,
      response: response)
  }

  private func log(_ reply: ProviderReply, _ context: RequestContext) {
    context.log.provider = reply.provider.name
    context.log.providerRequestID = reply.response.header("x-request-id")
  }
}
