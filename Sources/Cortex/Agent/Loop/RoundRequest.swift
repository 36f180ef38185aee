import JSON
import LLMProtocols

/// Builds the request for each model call (round) of an agent response from the client's request.
struct RoundRequest: Sendable {
  private let request: ChatCompletionRequest
  /// The encoded server and client tools.
  private let tools: [[UInt8]]

  /// `serverTools` must not share names with the client's tools.
  init(_ request: ChatCompletionRequest, serverTools: [ToolDefinition]) {
    self.request = request
    let encoded = serverTools.map { definition -> [UInt8] in
      let function: JSONValue = [
        "name": .string(definition.name), "description": .string(definition.description),
        "parameters": definition.parameters,
      ]
      let tool: JSONValue = ["type": "function", "function": function]
      return tool.encoded
    }
    tools = encoded + (request.tools?.elements ?? []).map { Array($0.rawBytes) }
  }

  /// The client's `tool_choice` applies only if `isFirst`, or it would force a call in every round.
  /// Without `canCall` the tools stay listed, because providers need those called earlier.
  func body(
    _ messages: [AgentMessage], isFirst: Bool, canCall: Bool
  ) throws(APIError) -> [UInt8] {
    var edits = JSONObjectEdits(request.root)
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

  private static func array(_ elements: [[UInt8]]) -> [UInt8] {
    var writer = JSONWriter(reserving: elements.reduce(2) { $0 + $1.count + 1 })
    writer.beginArray()
    for element in elements { writer.raw(element) }
    writer.endArray()
    return writer.bytes
  }
}
