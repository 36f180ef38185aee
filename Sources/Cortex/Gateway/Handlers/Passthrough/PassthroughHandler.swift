import HTTPClient
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers

/// Forwards `/v1/` requests without a dedicated handler (embeddings, images, audio) to a provider.
struct PassthroughHandler: Sendable {
  let admission: AdmissionControl
  let providers: ProviderSet
  let responder: ProviderResponder

  func respond(to context: RequestContext) async throws -> Response {
    let reply = try await send(context)
    if reply.isEventStream { return responder.streamed(reply, context: context) }
    let response = reply.response
    let isEmpty =
      context.call.method == .HEAD || response.status == 204
      || response.header("content-length") == "0"
    let isJSON = reply.isJSON || context.endpoint == .embeddings
    let isSmallEnough = reply.contentLength ?? 0 <= BufferedResponseReader.maximumBytes
    guard response.status >= 400 || (!isEmpty && isJSON && isSmallEnough) else {
      return responder.unparsed(reply, context: context)
    }
    return try await responder.buffered(reply, context: context)
  }

  /// The body ends with this function, because reading the response can take minutes.
  private func send(_ context: RequestContext) async throws -> ProviderReply {
    try await admission.admit(body(of: context), context).forward()
  }

  private func body(of context: RequestContext) async throws -> PassthroughBody {
    guard context.call.method == .POST else { return .opaque(nil) }
    let type = context.headers.first(name: "content-type")?.lowercased() ?? ""
    if context.operation?.takesForm == true,
      ["multipart/form-data", "application/sdp"].contains(where: type.hasPrefix)
    {
      return try await form(of: context)
    }
    // Some providers parse JSON whatever its media type. A request to cancel a job has no body.
    return try await context.parseBody { bytes, limits throws(APIError) in
      if bytes.isEmpty { return .opaque(ByteBuffer()) }
      return .json(try PassthroughRequest(parsing: bytes, limits: limits))
    }
  }

  /// A form is forwarded as it arrives, unless its model or a failover needs all of it.
  private func form(of context: RequestContext) async throws -> PassthroughBody {
    let body = context.body
    guard context.operation?.isMetered == true else {
      if providers.hasSeveralRoutes, body.declaredLength ?? .max <= body.limits.maximumBytes {
        return .opaque(ByteBuffer(bytes: try await body.collect(for: context.caller)))
      }
      try body.beginUpload()
      return .upload
    }
    guard admission.policy.readsBodies(of: context.caller) || providers.routesByModel else {
      try body.checkDeclaredLength()
      return .upload
    }
    // Every Content-Type header counts, because a second one could name another boundary.
    let contentType = context.headers["content-type"].joined(separator: ";")
    return try await context.parseBody { bytes, _ throws(APIError) in
      .form(try MultipartForm(bytes, contentType: contentType))
    }
  }
}
