import ChromeDevTools
import JSON

/// A web page as a screen reader sees it: the roles, names and states of its nodes, from the
/// DevTools command `Accessibility.getFullAXTree`.
struct AccessibilityTree: Sendable {
  struct Node: Sendable {
    var role: String
    var name = ""
    var value = ""
    var isIgnored = false
    var children: [String] = []
    /// The element's `backendNodeId`, for commands of the DOM domain.
    var element: Int?
    /// The URL of a link.
    var url = ""
    /// The level of a heading.
    var level = 0
    /// States such as `checked`, `disabled` and `collapsed`.
    var states: [String] = []
  }

  private(set) var nodes: [String: Node] = [:]
  private(set) var root: String?

  init(root: String?, nodes: [String: Node]) {
    self.root = root
    self.nodes = nodes
  }

  /// - Parameter limit: The maximum number of nodes. Further ones are dropped.
  init(_ reply: JSONNode, limit: Int) {
    for node in (reply["nodes"]?.elements ?? []).prefix(limit) {
      guard let id = node["nodeId"]?.string else { continue }
      root = root ?? id
      let new = Node(node)
      // These repeat their parent's text, split into rendered lines.
      if new.role != "InlineTextBox" { nodes[id] = new }
    }
  }
}

extension AccessibilityTree.Node {
  fileprivate init(_ node: JSONNode) {
    isIgnored = node["ignored"]?.bool == true
    role = isIgnored ? "none" : node["role"]?["value"]?.string ?? "generic"
    name = node["name"]?["value"]?.string ?? ""
    let content = node["value"]?["value"]
    value = content?.string ?? content?.number ?? ""
    children = (node["childIds"]?.elements ?? []).compactMap(\.string)
    element = node["backendDOMNodeId"]?.integer
    for property in node["properties"]?.elements ?? [] {
      guard let name = property["name"]?.string, let value = property["value"]?["value"] else {
        continue
      }
      add(name, value)
    }
  }

  private mutating func add(_ name: String, _ value: JSONNode) {
    let isTrue = value.bool == true || value.string == "true"
    switch name {
    case "url": url = value.string ?? ""
    case "level": level = value.integer ?? 0
    case "checked", "pressed":
      if isTrue { states.append(name) } else if value.string == "mixed" { states.append("mixed") }
    case "expanded": states.append(isTrue ? "expanded" : "collapsed")
    case "disabled", "required", "readonly", "selected", "invalid":
      if isTrue { states.append(name) }
    default: break
    }
  }
}
