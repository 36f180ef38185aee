import Core
package import JSON

/// A client's request for a model response, in any of the three APIs.
///
/// Only the fields that the gateway needs are parsed here. The rest is validated only if the
/// request has to be translated; otherwise that is up to the provider.
package struct GenerationRequest: Sendable {
  /// A translation can have more values than its original, whose tool arguments are strings.
  private static let maximumTranslatedValues = 1 << 22

  package let api: ModelAPI
  package let root: JSONNode
  /// The estimated prompt size. It excludes any stored response that the request continues.
  package let estimatedPromptTokens: Int
  /// Nil if the request leaves the choice to the server or to a stored prompt.
  package let model: String?
  package let isStreaming: Bool
  /// Whether the client expects the usage at the end of a stream.
  package private(set) var includesUsage = true
  /// Whether the response runs in the background at the provider and is polled.
  package private(set) var isBackground = false
  /// Whether the request is for `/v1/responses/compact`, whose body is that of a Responses request.
  package var isCompaction = false

  private let limits: RequestLimits

  /// - Throws: Status 413 if the body is too large, and otherwise 400 with the field in `param`.
  package init(
    parsing bytes: [UInt8], as api: ModelAPI, limits: RequestLimits = RequestLimits()
  ) throws(APIError) {
    self.api = api
    self.limits = limits
    if api == .chat {
      let chat = try ChatCompletionRequest(parsing: bytes, limits: limits)
      root = chat.root
      model = chat.model
      isStreaming = chat.isStreaming
      includesUsage = chat.includesUsage
      estimatedPromptTokens = Self.promptTokens(in: root, of: api)
      return
    }
    let body = try RequestBody(parsing: bytes, limits: limits)
    root = body.root
    estimatedPromptTokens = Self.promptTokens(in: root, of: api)
    model = try body.model()
    isStreaming = try body.bool("stream") ?? false
    _ = try body.array("tools", atMost: limits.tools)
    if api == .messages {
      let fields = RequestField(node: root)
      _ = try fields.required("model")
      try fields.required("messages").checkList(atMost: limits.messages)
      return
    }
    isBackground = try body.bool("background") ?? false
    _ = try body.string("service_tier")
    if let reasoning = try body.object("reasoning") {
      _ = try body.string("effort", in: reasoning)
    }
    _ = try body.integer("max_output_tokens", in: 0...Int.max)
  }

  /// The original body.
  package var bytes: [UInt8] { root.document.bytes }

  /// Whether the request states an output limit.
  package var limitsOutput: Bool { RequestDraft(root, api: api, isTranslated: false).limit != nil }

  /// Whether the model must call a function.
  package var requiresToolCall: Bool {
    guard let choice = root.member("tool_choice") else { return false }
    let type = choice.string ?? choice.member("type")?.string
    return ["function", "custom", "tool", "required", "any"].contains(type)
      && !RequestDraft(root, api: api, isTranslated: false).isWebSearch
  }

  private static func promptTokens(in root: JSONNode, of api: ModelAPI) -> Int {
    let conversation = root.member(api == .responses ? "input" : "messages")
    let system = root.member(api == .responses ? "instructions" : "system")
    let texts = [conversation, system] + (system?.elements ?? []).map { $0.member("text") }
    return TokenEstimate.prompt(messages: conversation, tools: root.member("tools"))
      + TokenEstimate.tokens(utf8Bytes: texts.reduce(0) { $0 + ($1?.textLength ?? 0) })
  }

  /// Returns the body for a provider that speaks the client's API. Unchanged fields keep their bytes.
  ///
  /// A Chat Completions stream always requests usage. A ``ChunkRewriter`` hides it again.
  ///
  /// - Parameter model: The provider's name for the model. Nil keeps the client's.
  package func forwardedBody(model: String? = nil) throws(APIError) -> JSONDocument {
    var edits = JSONObjectEdits(root)
    if let model, model != self.model { edits.set("model", to: model) }
    if isStreaming, !includesUsage { edits.set("stream_options", to: try streamOptionsWithUsage()) }
    return try edits.editedBody() ?? root.document
  }

  /// Returns the body for a provider that speaks another API, and the translation of its response.
  ///
  /// - Parameters:
  ///   - model: The provider's name for the model. Nil keeps the client's.
  ///   - identity: What the client will see in the response.
  ///   - limits: The model's limits, which the Messages API needs if the client sets none.
  ///   - quirks: What is known about the provider and its model.
  /// - Throws: Status 400 with the path of the invalid or untranslatable field in `param`.
  package func translatedBody(
    to provider: ModelAPI, model: String? = nil, identity: ResponseIdentity,
    limits: ModelLimits = ModelLimits(), quirks: ProviderQuirks = ProviderProfile.generic.quirks
  ) throws(APIError) -> (body: JSONDocument, translation: Translation) {
    var request = try api.codec.decodeRequest(RequestField(node: root), limits: self.limits)
    guard request.messages.contains(where: { $0.role != .system || api != .messages }) else {
      let field = api == .responses ? "input" : "messages"
      throw .invalidRequest("\(field): at least one message is required", param: field)
    }
    if isCompaction {
      Compaction.prepare(&request)
      request.echoedFields["object"] = "response.compaction"
    }
    request.model = identity.model
    // OpenAI allows 64 characters. Clients that send more put the user's identity first.
    request.user = request.user.flatMap { $0.isEmpty ? nil : String($0.unicodeScalars.prefix(64)) }
    var sent = request
    sent.model = model ?? self.model
    if provider == .messages, sent.maximumOutputTokens == nil {
      sent.maximumOutputTokens = limits.defaultOutput
    }
    sent.thinksAdaptively = quirks.thinksAdaptively
    let requiredCall =
      quirks.lacksToolChoice && requiresToolCall
      ? try RequiredCall(adapting: &sent, to: quirks) : nil
    if provider == .messages {
      StrictSchemas.adapt(&sent, isSupported: quirks.hasStructuredOutput)
      if case .jsonObject = sent.outputFormat { request.outputFormat = .jsonObject }
    }
    var encoded = try provider.codec.encode(&sent)
    // A provider of the client's own API understands the fields that the common model lacks.
    if provider == api {
      let kept = Set(sent.ignoredFields.prefix(64).filter { root.member($0) != nil })
      for name in kept.sorted() { encoded[name] = root.member(name).flatMap { try? JSONValue($0) } }
      sent.ignoredFields.removeAll(where: kept.contains)
    }
    // A list of ignored fields would reach the client only after its data has left the region.
    if encoded["inference_geo"] == nil,
      let region = try RequestField(node: root).field("inference_geo"),
      !region.node.isString("global")
    {
      throw region.unsupported("a region")
    }
    // A translation is rarely much longer than its original.
    let body = JSONDocument(encoding: encoded, reserving: root.byteCount * 5 / 4 + 256)
    guard body.valueCount <= Self.maximumTranslatedValues else {
      throw .invalidJSON(JSONError(.tooManyValues(limit: Self.maximumTranslatedValues), at: 0))
    }
    request.ignoredFields = sent.ignoredFields
    // The continuation of a prefilled response is not JSON by itself, so it must not be filtered.
    if request.messages.last?.role == .assistant, case .jsonObject = request.outputFormat {
      request.outputFormat = nil
    }
    request.messages = []
    let context = ResponseContext(
      id: identity.id, created: identity.created, promptTokens: estimatedPromptTokens,
      request: request)
    return (body, Translation(provider: provider, context: context, requiredCall: requiredCall))
  }

  private func streamOptionsWithUsage() throws(APIError) -> [UInt8] {
    guard let options = root.nonNullMember("stream_options") else {
      return Array(#"{"include_usage":true}"#.utf8)
    }
    var edits = JSONObjectEdits(options)
    edits.set("include_usage", to: "true".utf8)
    do { return try edits.applied() } catch { throw .invalidJSON(error) }
  }
}

/// The fields that identify a translated response to the client.
package struct ResponseIdentity: Sendable {
  /// Unique for the request, without a prefix such as `msg_`.
  package let id: String
  /// The name of the model that responds.
  package let model: String?
  /// Seconds since 1970.
  package let created: Int

  package init(id: String, model: String?, created: Int) {
    self.id = id
    self.model = model
    self.created = created
  }

  /// Creates an identity with a random ID and the current time.
  package init(model: String?) {
    self.init(id: RandomID().text, model: model, created: SystemTime().unixSeconds)
  }
}
