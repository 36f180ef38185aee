import JSON

/// Translates the tools of an Anthropic Messages request to `tools`, `tool_choice` and
/// `parallel_tool_calls` of an OpenAI chat completions request.
struct ToolTranslator {
  let limits: RequestLimits

  func translate(_ body: RequestField, to writer: inout JSONWriter) throws(APIError) {
    let tools = try body.field("tools")?.elements(atMost: limits.tools) ?? []
    // OpenAI rejects an empty list, and a `tool_choice` without tools.
    guard !tools.isEmpty else { return }
    writer.key("tools")
    writer.beginArray()
    for tool in tools { try write(tool, to: &writer) }
    writer.endArray()
    if let choice = try body.field("tool_choice") { try write(choice: choice, to: &writer) }
  }

  private func write(_ tool: RequestField, to writer: inout JSONWriter) throws(APIError) {
    _ = try tool.object()
    if let type = try tool.field("type"), try type.string() != "custom" {
      throw type.unsupported("an Anthropic-defined tool")
    }
    let name = ToolNames.upstream(try tool.required("name").string())
    let description = try tool.field("description") == nil ? nil : tool.text("description")
    let schema = try tool.required("input_schema").object()
    let isStrict = try tool.field("strict")?.bool()
    writer.object { function in
      function.field("type", "function")
      function.object("function") { object in
        object.field("name", name)
        if let description {
          object.key("description")
          object.rawText(description)
        }
        object.key("parameters")
        object.raw(schema.node.rawBytes)
        if let isStrict { object.field("strict", isStrict) }
      }
    }
  }

  private func write(choice: RequestField, to writer: inout JSONWriter) throws(APIError) {
    let type = try choice.object().required("type")
    switch try type.string() {
    case "auto": writer.field("tool_choice", "auto")
    case "any": writer.field("tool_choice", "required")
    case "none": writer.field("tool_choice", "none")
    case "tool":
      let name = ToolNames.upstream(try choice.required("name").string())
      writer.object("tool_choice") { object in
        object.field("type", "function")
        object.object("function") { $0.field("name", name) }
      }
    default: throw type.typeMismatch("'auto', 'any', 'tool' or 'none'")
    }
    if try choice.field("disable_parallel_tool_use")?.bool() == true {
      writer.field("parallel_tool_calls", false)
    }
  }
}
