import JSON
import LLMProtocols

/// What the model is asked in each round: the client's request, but for what an agent decides.
struct RoundRequest: Sendable {
  private let request: ChatCompletionRequest
  /// The tools of the server and the client's, each as an entry of `tools`.
  private let tools: [[UInt8]]

  /// - Parameter serverTools: those that the client has none of the same name of.
  init(_ request: ChatCompletionRequest, serverTools: [ToolDefinition]) {
    self.request = request
    let own = serverTools.map { definition in
      var writer = JSONWriter()
      writer.object { tool in
        tool.field("type", "function")
        tool.object("function") { function in
          function.field("name", definition.name)
          function.field("description", definition.description)
          function.key("parameters")
          definition.parameters.write(to: &function)
        }
      }
      return writer.bytes
    }
    tools = own + (request.tools?.elements ?? []).map { Array($0.rawBytes) }
  }

  /// - Parameters:
  ///   - isFirst: only then the client's choice of a tool counts: it would be made again and again.
  ///   - canCall: whether the model may call tools. They stay in the request: providers want to know those
  ///     that were called before.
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
