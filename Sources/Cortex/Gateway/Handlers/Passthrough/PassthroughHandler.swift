import Accounting
import HTTPClient
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers

/// Forwards `/v1/` requests without a dedicated handler (embeddings, images, audio) to a provider.
struct PassthroughHandler: Sendable {
  private enum Body {
    /// No body (`nil`), or an empty one, as in a request to cancel a job.
    case empty(ByteBuffer?)
    case json(PassthroughRequest)
    /// A multipart form, and the position of its `model` value.
    case form([UInt8], modelRange: Range<Int>?)
    /// A body that is forwarded as it arrives, so its model is unknown.
    case streamed
  }

  let budget: BudgetMiddleware
  let providers: ProviderPool
  let responder: ProviderResponder
  /// Whether to forward requests whose token usage the gateway cannot see, such as batch jobs.
  let allowsUncounted: Bool

  func respond(to context: RequestContext) async throws -> Response {
    let reply = try await send(context)
    context.didReceive(reply)
    if reply.isEventStream { return responder.streamed(reply, context: context) }
    let response = reply.response
    let isEmpty =
      context.call.method == .HEAD || response.status == 204
      || response.header("content-length") == "0"
    let isSmallEnough = reply.contentLength ?? 0 <= BufferedResponseReader.maximumBytes
    guard response.status >= 400 || (!isEmpty && reply.isJSON && isSmallEnough) else {
      return responder.unparsed(reply, context: context)
    }
    return try await responder.buffered(reply, context: context)
  }

  private func parse(_ context: RequestContext) async throws -> (Body, RequestCost) {
    let call = context.call
    if call.endpoint == .other, !allowsUncounted,
      UncountedOperation.matches(call.method, path: call.path[...])
    {
      throw UncountedOperation.error()
    }
    guard [.POST, .PUT, .PATCH].contains(call.method) else { return (.empty(nil), .unchecked) }
    let type = Self.mediaType(context.headers)
    if Self.mayBeJSON(type) {
      return try await context.parseBody { bytes, limits throws(APIError) in
        if bytes.isEmpty { return (.empty(ByteBuffer()), .unchecked) }
        let request = try PassthroughRequest(parsing: bytes, limits: limits)
        return (.json(request), cost(call, model: request.model, tokens: request.estimatedTokens))
      }
    }
    let needsModel =
      context.caller.models != nil || providers.routesByModel || budget.accountant.hasPrices
    if type == "multipart/form-data", needsModel {
      // Every Content-Type header counts, because a second one could name another boundary.
      let contentType = context.headers["content-type"].joined(separator: ";")
      return try await context.parseBody { form, _ throws(APIError) in
        let range = try MultipartModelField.find(in: form, contentType: contentType)
        let model = range.map { String(decoding: form[$0], as: UTF8.self) }
        return (.form(form, modelRange: range), uploadCost(call, model: model, bytes: form.count))
      }
    }
    return (.streamed, uploadCost(call, model: nil, bytes: context.body.declaredLength ?? 0))
  }

  private func send(_ context: RequestContext) async throws -> ProviderReply {
    let (body, cost) = try await parse(context)
    try await budget.admit(cost, context)
    let call = context.call
    var headers = providers.headers(forwarding: context.headers)
    switch body {
    case .empty(let bytes):
      return try await providers.send(call, headers: headers) { _ throws(APIError) in bytes }
    case .json(let request):
      headers.replaceOrAdd(name: "Content-Type", value: "application/json")
      return try await providers.send(call, headers: headers) { model throws(APIError) in
        try await CPUOffload.run(byteCount: context.body.count) { () throws(APIError) in
          ByteBuffer(bytes: try request.upstreamBody(model: model))
        }
      }
    case .form(let form, let range):
      return try await providers.send(call, headers: headers) { model throws(APIError) in
        guard let range, let model, model != call.model else { return ByteBuffer(bytes: form) }
        return ByteBuffer(bytes: form[..<range.lowerBound] + model.utf8 + form[range.upperBound...])
      }
    case .streamed:
      try context.body.checkDeclaredLength()
      let reply = try await providers.send(
        call, headers: headers, length: context.body.declaredLength, from: context.body)
      if call.endpoint == .audio {
        context.usage?.recordAudioUpload(bytes: context.body.count)
      }
      return reply
    }
  }

  private static func mediaType(_ headers: HTTPHeaders) -> String {
    let header = headers.first(name: "content-type")?.lowercased() ?? ""
    return header.prefix { $0 != ";" && $0 != "," }.filter { $0 != " " && $0 != "\t" }
  }

  /// Some providers parse JSON whatever its media type, and some clients send no type.
  private static func mayBeJSON(_ type: String) -> Bool {
    type.isEmpty || type == "application/x-www-form-urlencoded" || type.hasPrefix("text/")
      || type.hasSuffix("json")
  }

  private func cost(_ call: ProviderCall, model: String?, tokens: Int) -> RequestCost {
    FreeOperation.matches(path: call.path, model: model)
      ? .free(model: model) : .metered(model: model, promptTokens: tokens)
  }

  /// Audio is estimated from its size. The cost of other uploads comes with the response.
  private func uploadCost(_ call: ProviderCall, model: String?, bytes: Int) -> RequestCost {
    let tokens = call.endpoint == .audio ? max(1, MediaEstimate.inputAudioTokens(bytes: bytes)) : 1
    return cost(call, model: model, tokens: tokens)
  }
}
