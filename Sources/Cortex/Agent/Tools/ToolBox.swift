import JSON

/// The tools that the server has, by their names.
package struct ToolBox: Sendable {
  private let tools: [String: any AgentTool]
  /// In the order in which they were given.
  let definitions: [ToolDefinition]

  /// - Parameter tools: of two with the same name the first counts.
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

  /// Without those of these names: the client has its own.
  func without(_ names: Set<String>) -> ToolBox {
    ToolBox(definitions.compactMap { names.contains($0.name) ? nil : tools[$0.name] })
  }

  func first(_ count: Int) -> ToolBox { ToolBox(Array(all.prefix(max(0, count)))) }
}
