/// The tools that the agent offers to the model and runs on the server, by name.
package struct ToolRegistry: Sendable {
  /// The tools in registration order.
  package let all: [any AgentTool]

  /// If two tools have the same name, the first wins.
  package init(_ tools: [any AgentTool]) {
    var names: Set<String> = []
    all = tools.filter { names.insert($0.definition.name).inserted }
  }

  var definitions: [ToolDefinition] { all.map { $0.definition } }

  package var names: [String] { definitions.map(\.name) }

  subscript(name: String) -> (any AgentTool)? { all.first { $0.definition.name == name } }

  func without(_ names: Set<String>) -> ToolRegistry {
    ToolRegistry(all.filter { !names.contains($0.definition.name) })
  }

  func first(_ count: Int) -> ToolRegistry { ToolRegistry(Array(all.prefix(max(0, count)))) }
}
