import JSON

/// A request to a language model, independent of any API.
///
/// A ``Codec`` decodes a client's request into this form, and another encodes it for the provider.
/// Decoders reject what this type cannot represent, and encoders reject what their API cannot.
struct ModelRequest: Sendable {
  /// The reasoning efforts that the APIs define, from least to most.
  static let efforts = ["none", "minimal", "low", "medium", "high", "xhigh", "max"]

  /// The API that the client used.
  let api: ModelAPI
  var model: String?
  var messages: [ModelMessage] = []
  var tools: [Tool] = []
  var webSearch: WebSearch?
  var toolChoice: ToolChoice?
  var allowsParallelToolCalls: Bool?
  var maximumOutputTokens: Int?
  var temperature: Double?
  var topP: Double?
  var topK: Int?
  var stopSequences: [String] = []
  /// One of ``efforts``.
  var effort: String?
  /// Whether the provider takes the effort itself, and not a budget of thinking tokens.
  var thinksAdaptively = false
  var reasoningDisplay = ReasoningDisplay.shown
  var outputFormat: OutputFormat?
  var isStreaming = false
  /// Whether a Chat Completions stream ends with its usage. The other APIs always send it.
  var includesUsage = true
  /// An identifier of the end user, at most 64 characters.
  var user: String?
  /// OpenAI's name for the tier, such as `default` or `flex`.
  var serviceTier: String?
  /// The marker at the top level, which applies to the end of the prompt.
  var cacheMarker: CacheMarker?
  /// False if the client wants only its own markers to be cached.
  var cachesAutomatically = true
  /// Whether the response is a summary of the messages; see ``Compaction``.
  var isCompaction = false
  /// The paths of the client's fields that do not reach the provider.
  var ignoredFields: [String] = []
  /// The client's fields that a response of the Responses API repeats.
  var echoedFields = JSONObject()

  /// Reads the fields that are the same in every API.
  mutating func decodeCommonFields(of body: RequestField) throws(APIError) {
    temperature = try body.field("temperature")?.double()
    topP = try body.field("top_p")?.double()
    topK = try body.field("top_k")?.integer(atLeast: 0)
    isStreaming = try body.field("stream")?.bool() ?? false
    cacheMarker = try CacheMarker(of: body)
    let mode = try body.field("prompt_cache_options")?.field("mode")?.string()
    cachesAutomatically = mode != "explicit"
  }

  /// Moves the markers of tools and messages to the ignored fields, for an API that caches without
  /// them.
  mutating func ignoreCacheMarkers() {
    ignoredFields += tools.compactMap(\.cacheMarker?.field)
    for index in messages.indices {
      guard messages[index].parts.contains(where: { $0.cacheMarker != nil }) else { continue }
      ignoredFields += messages[index].parts.removeCacheMarkers().map(\.field)
    }
  }

  /// Adds a sentence to the system prompt.
  mutating func addInstruction(_ text: String) {
    if messages.first?.role != .system {
      messages.insert(ModelMessage(role: .system, parts: []), at: 0)
    }
    messages[0].parts.append(.text(JSONString(text)))
  }

  /// A function that the model may call and the client runs.
  struct Tool: Sendable {
    /// The name for the provider; see ``ToolName/upstream``.
    var name: String { clientName.upstream }
    var clientName: ToolName
    /// A copy, because tools are kept during the response and the request body is not.
    var description: JSONString?
    /// A JSON Schema of type `object`.
    var parameters: JSONValue
    var isStrict: Bool?
    var cacheMarker: CacheMarker?
  }

  /// A web search tool that the provider runs.
  struct WebSearch: Sendable {
    /// The path of the tool in the client's request.
    let field: String
    var allowedDomains: [String] = []
    /// Whether the client forces a search, or offers no other tool. An optional search is left out
    /// for a provider that has none.
    var isRequired: Bool
  }

  enum ToolChoice: Sendable, Equatable {
    case auto
    case none
    case required
    /// The tool's name for the provider.
    case tool(String)
  }

  /// How much of the model's reasoning the client wants to receive.
  enum ReasoningDisplay: Sendable {
    case shown
    /// No text, but whatever the provider needs back in the next request.
    case omitted
    case disabled
  }

  enum OutputFormat: Sendable {
    case jsonObject
    case jsonSchema(name: String, schema: JSONValue, isStrict: Bool?)
  }
}

/// One message of a conversation.
struct ModelMessage: Sendable {
  enum Role: String, Sendable {
    /// Includes OpenAI's `developer`.
    case system
    case user
    case assistant
  }

  let role: Role
  /// A system message has only text. A user message has text, attachments and tool results. An
  /// assistant message has text, reasoning and tool calls. Text is never empty.
  var parts: [Part]

  /// Text stays in its escaped form, because most of it is only copied to the provider's request.
  enum Part: Sendable {
    case text(JSONString)
    case attachment(Attachment)
    case reasoning(JSONString, ReasoningSignature?)
    /// `name` is the name for the provider. `arguments` is JSON text, unless the model erred.
    case toolCall(id: ToolCallID, name: String, arguments: JSONString)
    /// `content` has only text and attachments.
    case toolResult(id: ToolCallID, content: [Part], isError: Bool)
    /// Applies to the part before it, in a message of any role.
    case cacheMarker(CacheMarker)

    var cacheMarker: CacheMarker? {
      if case .cacheMarker(let marker) = self { marker } else { nil }
    }

    var text: JSONString? {
      if case .text(let text) = self { text } else { nil }
    }

    var isToolResult: Bool {
      if case .toolResult = self { true } else { false }
    }
  }
}

/// An image or a document in a message.
struct Attachment: Sendable {
  enum Kind: Sendable {
    /// `detail` is OpenAI's resolution hint, such as `low`.
    case image(detail: String?)
    case document(filename: String)
  }

  enum Source: Sendable {
    case base64(mediaType: String, data: JSONString)
    case url(JSONString)
    /// A file that was uploaded to the provider.
    case fileID(String)

    /// Parses a URL, which may be a base64 `data:` URL (RFC 2397).
    init(url: JSONString) {
      self = .url(url)
      guard url.hasPrefix("data:") else { return }
      // The client may have escaped the comma.
      let isEscaped = url.contents.prefix(256).contains(UInt8(ascii: "\\"))
      let (header, data) = (isEscaped ? JSONString(url.decoded) : url).splitAtComma()
      guard header.contents.count <= 256, header.decoded.hasSuffix(";base64") else { return }
      let mediaType = header.decoded.dropFirst("data:".count).prefix { $0 != ";" }
      self = .base64(mediaType: String(mediaType), data: data)
    }

    /// Parses OpenAI's `file_data`: a `data:` URL, or the base64 of a PDF.
    init(fileData data: JSONString) {
      self =
        data.hasPrefix("data:")
        ? Self(url: data) : .base64(mediaType: "application/pdf", data: data)
    }

    /// The URL or `data:` URL, or nil for an uploaded file.
    var url: JSONString? {
      switch self {
      case .base64(let mediaType, let data): ["data:\(mediaType);base64,", data].joined()
      case .url(let url): url
      case .fileID: nil
      }
    }
  }

  let kind: Kind
  let source: Source
  /// The path in the client's request.
  let field: String
}

extension [ModelMessage.Part] {
  /// One text part, or none if the text is empty.
  static func text(_ text: JSONString) -> Self { text.isEmpty ? [] : [.text(text)] }
}

extension [ModelMessage] {
  /// Adds the cache marker of a client's message, if it has one, after the parts added last.
  mutating func appendCacheMarker(of message: RequestField) throws(APIError) {
    guard let marker = try CacheMarker(of: message) else { return }
    append([.cacheMarker(marker)], as: last?.role ?? .system)
  }

  /// Adds parts to the last message if it has the same role, and otherwise starts a message.
  ///
  /// Tool results go before a final system message, because they must directly follow their calls.
  mutating func append(_ parts: [ModelMessage.Part], as role: ModelMessage.Role) {
    let lastRole = last?.role
    if lastRole == role {
      self[count - 1].parts += parts
    } else if lastRole == .system, parts.contains(where: \.isToolResult) {
      let system = removeLast()
      append(parts, as: role)
      append(system)
    } else {
      append(ModelMessage(role: role, parts: parts))
    }
  }
}

extension APIError {
  /// The provider's API has no equivalent for `what`, which is at the path `field`.
  static func untranslatable(_ what: String, field: String, to api: ModelAPI? = nil) -> Self {
    let target = api.map { "the \($0.title) API" } ?? "another API"
    var error = invalidRequest(
      "\(field): \(what) is not supported, because this model is served through \(target).",
      param: field, code: "untranslatable")
    error.isUntranslatable = true
    return error
  }
}
