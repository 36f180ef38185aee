import JSON
import LLMProtocols

/// Builds the request for each model call (round) of an agent response from the client's request.
struct RoundRequest: Sendable {
  /// Fields that can hold a string or an object, of which a model reads nothing. Any other such field may become
  /// part of the prompt, as `documents` does in vLLM.
  private static let settings: Set = [
    "model", "messages", "stream_options", "tool_choice", "stop", "logit_bias", "modalities",
    "reasoning", "reasoning_effort", "thinking", "verbosity", "user", "safety_identifier",
    "metadata", "service_tier", "inference_geo", "provider", "models", "route", "usage",
    "prompt_cache_key", "prompt_cache_retention", "prompt_cache_options", "cache_control",
    "keep_alive",
  ]
  /// With these, OpenAI, OpenRouter, Alibaba and xAI search the web themselves, for the text of that call.
  private static let searchFields: Set = [
    "web_search_options", "plugins", "enable_search", "search_options", "search_parameters",
  ]

  private let request: ChatCompletionRequest
  private var clientTools: [JSONNode]
  private var removedFields: Set<String> = []

  init(_ request: ChatCompletionRequest) {
    self.request = request
    clientTools = request.tools?.elements ?? []
  }

  var clientToolNames: Set<String> { Set(clientTools.compactMap(Self.name)) }

  /// Whether a model would read any text of the client outside the messages.
  var hasOtherText: Bool { !clientTools.isEmpty || !fieldsWithText.isEmpty }

  var forbidsTools: Bool { toolChoice?.isString("none") == true }

  /// Whether the client needs a call of one of its own tools.
  var requiresClientTool: Bool {
    if toolChoice?.isString("required") == true { return !clientTools.isEmpty }
    return toolChoice.flatMap(Self.name).map(clientToolNames.contains) ?? false
  }

  /// The request without any text of the client but its messages, and without demands on the answer.
  var forReading: RoundRequest {
    var copy = self
    copy.clientTools = []
    copy.removedFields = fieldsWithText.union(Self.searchFields).union(["response_format", "stop"])
    // The other forms of this field can list the client's tools.
    let choosesServerTool = toolChoice?.isString == true || toolChoice.flatMap(Self.name) != nil
    if !choosesServerTool { copy.removedFields.insert("tool_choice") }
    return copy
  }

  /// The request without any way to reach the web.
  func forAnswering(withClientTools: Bool) -> RoundRequest {
    var copy = self
    copy.removedFields = Self.searchFields
    if !withClientTools { copy.clientTools = [] }
    if copy.clientTools.isEmpty {
      copy.removedFields.formUnion(["tool_choice", "parallel_tool_calls"])
    } else if toolChoice.flatMap(Self.name) != nil, !requiresClientTool {
      copy.removedFields.insert("tool_choice")
    }
    return copy
  }

  /// The client's `tool_choice` applies only if `isFirst`, or it would force a call in every round.
  /// Without `canCall` the tools stay listed, so that the provider's cache of the prompt applies.
  ///
  /// - Parameter serverTools: Must not share names with the client's tools.
  func body(
    _ messages: [AgentMessage], serverTools: [ToolDefinition], isFirst: Bool, canCall: Bool
  ) throws(APIError) -> [UInt8] {
    let tools = serverTools.map(Self.encoded) + clientTools.map { Array($0.rawBytes) }
    var edits = JSONObjectEdits(request.root)
    for field in removedFields { edits.remove(field) }
    edits.set("messages", to: Self.array(messages.map(\.bytes)))
    if tools.isEmpty { edits.remove("tools") } else { edits.set("tools", to: Self.array(tools)) }
    if !canCall, !tools.isEmpty {
      edits.set("tool_choice", to: "none")
    } else if !isFirst {
      edits.remove("tool_choice")
    }
    edits.set("stream", to: "true".utf8)
    edits.set("stream_options", to: #"{"include_usage":true}"#.utf8)
    do { return try edits.applied() } catch { throw .invalidJSON(error) }
  }

  private var toolChoice: JSONNode? { request.root.nonNullMember("tool_choice") }

  private var fieldsWithText: Set<String> {
    let fields = request.root.members.filter { name, value in
      let isPlainFormat = name == "response_format" && value.members.map(\.key) == ["type"]
      let isKnown =
        Self.settings.contains(name) || Self.searchFields.contains(name) || isPlainFormat
      return !isKnown && (value.isString || !value.elements.isEmpty || !value.members.isEmpty)
    }
    return Set(fields.map(\.key))
  }

  /// The name in a tool, or in a choice of one.
  private static func name(of tool: JSONNode) -> String? {
    tool.member("function")?.member("name")?.string
  }

  private static func encoded(_ definition: ToolDefinition) -> [UInt8] {
    let function: JSONValue = [
      "name": .string(definition.name), "description": .string(definition.description),
      "parameters": definition.parameters,
    ]
    let tool: JSONValue = ["type": "function", "function": function]
    return tool.encoded
  }

  private static func array(_ elements: [[UInt8]]) -> [UInt8] {
    var writer = JSONWriter(reserving: elements.reduce(2) { $0 + $1.count + 1 })
    writer.beginArray()
    for element in elements { writer.raw(element) }
    writer.endArray()
    return writer.bytes
  }
}
