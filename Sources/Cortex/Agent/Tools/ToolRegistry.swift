import JSON

/// The tools that the agent offers to the model and runs on the server, by name.
package struct ToolRegistry: Sendable {
  private let tools: [String: any AgentTool]
  /// The definitions in registration order.
  let definitions: [ToolDefinition]

  /// If two tools have the same name, the first wins.
  package init(_ tools: [any AgentTool]) {
    var found: [String: any AgentTool] = [:]
    var definitions: [ToolDefinition] = []
    for tool in tools where found[tool.definition.name] == nil {
      found[tool.definition.name] = tool
      definitions.append(tool.definition)
    }
    self.tools = found
    self.definitions = definitions
  }

  package var all: [any AgentTool] { definitions.compactMap { tools[$0.name] } }

  package var names: [String] { definitions.map(\.name) }

  subscript(name: String) -> (any AgentTool)? { tools[name] }

  func without(_ names: Set<String>) -> ToolRegistry {
    ToolRegistry(definitions.compactMap { names.contains($0.name) ? nil : tools[$0.name] })
  }

  func first(_ count: Int) -> ToolRegistry { ToolRegistry(Array(all.prefix(max(0, count)))) }
}
