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
    let isSmallEnough = reply.contentLength ?? 0 <= BufferedResponseReader.maximumBytes
    guard response.status >= 400 || (!isEmpty && reply.isJSON && isSmallEnough) else {
      return responder.unparsed(reply, context: context)
    }
    return try await responder.buffered(reply, context: context)
  }

  private func send(_ context: RequestContext) async throws -> ProviderReply {
    guard context.call.method == .POST else {
      return try await admission.admit(context).forward { _ in nil }
    }
    let type = context.headers.first(name: "content-type")?.lowercased() ?? ""
    if context.operation?.takesForm == true,
      ["multipart/form-data", "application/sdp"].contains(where: type.hasPrefix)
    {
      return try await upload(context)
    }
    // Some providers parse JSON whatever its media type. A request to cancel a job has no body.
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      bytes.isEmpty ? nil : try PassthroughRequest(parsing: bytes, limits: limits)
    }
    let admitted = try await admission.admit(
      context, model: request?.model, body: request?.root,
      promptTokens: request?.estimatedTokens ?? 0)
    return try await admitted.forward(isJSON: request != nil) { model in
      try await CPUOffload.run(byteCount: context.body.count) { () throws(APIError) in
        ByteBuffer(bytes: try request?.upstreamBody(model: model) ?? [])
      }
    }
  }

  /// Forwards a form as it arrives, unless its model or a failover needs all of it.
  private func upload(_ context: RequestContext) async throws -> ProviderReply {
    let body = context.body
    if context.operation?.isMetered == true {
      if admission.policy.readsBodies(of: context.caller) || providers.routesByModel {
        return try await sendForm(context)
      }
      try body.checkDeclaredLength()
    } else if providers.hasSeveralRoutes, body.declaredLength ?? .max <= body.limits.maximumBytes {
      let bytes = try await body.collect(for: context.caller)
      return try await admission.admit(context).forward { _ in
        ByteBuffer(bytes: bytes)
      }
    } else {
      try body.beginUpload()
    }
    let promptTokens = tokens(inUploadOf: body.declaredLength ?? 0, context)
    return try await admission.admit(context, promptTokens: promptTokens).upload()
  }

  private func sendForm(_ context: RequestContext) async throws -> ProviderReply {
    // Every Content-Type header counts, because a second one could name another boundary.
    let contentType = context.headers["content-type"].joined(separator: ";")
    let form = try await context.parseBody { bytes, _ throws(APIError) in
      try MultipartForm(bytes, contentType: contentType)
    }
    let admitted = try await admission.admit(
      context, model: form.model, promptTokens: tokens(inUploadOf: context.body.count, context))
    return try await admitted.forward { model in form.encoded(model: model) }
  }

  /// Audio is estimated from its size. The cost of other uploads comes with the response.
  private func tokens(inUploadOf bytes: Int, _ context: RequestContext) -> Int {
    context.endpoint == .audio ? max(1, MediaEstimate.inputAudioTokens(bytes: bytes)) : 1
  }
}
