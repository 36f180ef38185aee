import Agent
import Core
import JSON

/// Validates a Model Context Protocol (MCP) server's `tools/list` responses, and converts their
/// entries to tools that the agent can offer to the model.
struct ToolListReader {
  private let server: MCPServer
  private let instructions: ToolDefinition.Instructions?
  /// With the names that the tools have on the server.
  private var entries: [ToolDefinition] = []
  private var skipped: [String] = []
  private(set) var isFull = false

  /// `instructions` come from the server's response to `initialize`.
  init(_ server: MCPServer, instructions: String?) {
    self.server = server
    self.instructions = instructions.flatMap {
      $0.isEmpty ? nil : .init($0, source: "MCP server \(server.name)")
    }
  }

  mutating func add(_ node: JSONNode) {
    guard !isFull else { return }
    do throws(JSONError) {
      guard let name = try node.field("name")?.string, !name.isEmpty, name.utf8.count <= 512 else {
        return skipped.append("a tool without a name of at most 512 bytes")
      }
      if let wanted = server.tools, !wanted.contains(name) { return }
      guard !entries.contains(where: { $0.name == name }) else { return }
      guard node.rawBytes.count <= server.definitionLimit else {
        return skipped.append(
          "\(name.oneLine(to: 100)): its definition has more than \(server.definitionLimit) bytes"
        )
      }
      guard entries.count < server.toolLimit else {
        isFull = true
        return skipped.append("all tools after the first \(server.toolLimit)")
      }
      guard let definition = try Self.definition(node, name) else {
        return skipped.append(
          "\(name.oneLine(to: 100)): its input schema is not an object with properties")
      }
      entries.append(definition)
    } catch {
      skipped.append("an invalid tool: \(error)")
    }
  }

  func list(for client: MCPClient) -> MCPToolList {
    let names = ToolNames(server: server.name, tools: entries.map(\.name))
    var list = MCPToolList(skipped: skipped)
    for entry in entries {
      var definition = entry
      definition.name = names.name(of: entry.name)
      definition.instructions = instructions
      list.tools.append(MCPTool(definition: definition, remoteName: entry.name, client: client))
    }
    if !isFull {
      for name in (server.tools ?? []).subtracting(entries.map(\.name)).sorted() {
        list.skipped.append("\(name): the server offers no usable tool with this name")
      }
    }
    return list
  }

  /// Returns nil if the input schema cannot be adapted to what providers accept.
  private static func definition(
    _ node: JSONNode, _ name: String
  ) throws(JSONError) -> ToolDefinition? {
    let title = try node.field("title")?.string
    let description = try node.field("description")?.string
    var schema: JSONValue = [:]
    if let node = try node.field("inputSchema") { schema = try JSONValue(node) }
    // Providers require an object schema with `properties`, and assume the dialect.
    if schema.object == nil { schema = [:] }
    schema["$schema"] = nil
    schema["type"] = "object"
    // OpenAI rejects these keywords at the top level. The server still validates its input.
    for key in ["oneOf", "anyOf", "allOf", "enum", "not"] where schema[key] != nil {
      guard schema["properties"]?.object != nil else { return nil }
      schema[key] = nil
    }
    if schema["properties"]?.object == nil { schema["properties"] = [:] }
    // Not cacheable: no MCP annotation promises a stable result.
    return ToolDefinition(name: name, description: description ?? title ?? name, parameters: schema)
  }
}
