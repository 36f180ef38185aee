import Core

extension AccessibilityTree.Node {
  /// What can be used; said with its state and without what is in it.
  private static let controls: Set<String> = [
    "button", "checkbox", "radio", "switch", "textbox", "searchbox", "combobox", "listbox",
    "slider", "spinbutton", "menuitem", "menuitemcheckbox", "menuitemradio", "tab", "option",
    "treeitem", "DisclosureTriangle", "DisclosureTriangleGrouped", "PopUpButton", "ToggleButton",
    "ColorWell", "Date", "DateTime", "InputTime", "progressbar", "meter", "scrollbar",
  ]

  var isControl: Bool { !isIgnored && Self.controls.contains(role) }

  /// The role in a reader's words.
  var kind: String {
    switch role {
    case "DisclosureTriangle", "DisclosureTriangleGrouped", "ToggleButton": "button"
    case "PopUpButton": "combobox"
    case "ColorWell": "color"
    case "Date", "DateTime", "InputTime": "textbox"
    case "img", "graphics-document", "graphics-symbol": "image"
    default: role.lowercased()
    }
  }
}

extension AccessibleTextWriter {
  private static let maximumNameBytes = 400
  private static let maximumValueBytes = 2000
  private static let maximumAddressBytes = 2000
  private static let maximumOptions = 30

  func control(_ node: Node, _ tree: AccessibilityTree) -> String {
    var text = "[\(node.kind)"
    let name = node.name.onOneLine.prefix(bytes: Self.maximumNameBytes)
    if !name.isEmpty { text += " \"\(name)\"" }
    let value = node.value.prefix(bytes: Self.maximumValueBytes)
    if !value.isEmpty, value != name {
      text += " = \"\(value.replacing("\n", with: "\\n"))\""
    }
    let choices = choices(node, tree)
    if !choices.isEmpty { text += " of " + choices.joined(separator: ", ") }
    // A list is the same whether it is open or not.
    let hidden = choices.isEmpty ? [] : ["expanded", "collapsed"]
    for state in node.states where !hidden.contains(state) { text += " \(state)" }
    if options.showsNumbers, let element = node.element { text += " #\(element)" }
    return text + "]"
  }

  /// What a list has to choose from.
  private func choices(_ node: Node, _ tree: AccessibilityTree) -> [String] {
    guard ["combobox", "listbox", "PopUpButton"].contains(node.role) else { return [] }
    var choices: [String] = []
    var rest = node.children[...]
    while let id = rest.popFirst(), choices.count <= Self.maximumOptions {
      guard let child = tree.nodes[id] else { continue }
      guard child.role == "option" else {
        rest.append(contentsOf: child.children)
        continue
      }
      let isSelected = child.states.contains("selected") && node.role == "listbox"
      choices.append("\"\(child.name.onOneLine)\"" + (isSelected ? " selected" : ""))
    }
    if choices.count > Self.maximumOptions { choices[choices.count - 1] = "…" }
    return choices
  }

  mutating func writeLink(_ node: Node, _ tree: AccessibilityTree, _ depth: Int) {
    let name = node.name.onOneLine
    let text = name.isEmpty ? plainText(of: node.children, tree, depth).onOneLine : name
    let address = address(of: node)
    guard !text.isEmpty || address != nil else { return }
    // A heading that is a link, or in one.
    if lines.isAtLineStart, let level = headingLevel(node.children, tree, 0) {
      lines.leaveBlank()
      lines.append(String(repeating: "#", count: min(max(level, 1), 6)) + " ")
    }
    let number = options.showsNumbers ? node.element.map { " #\($0)" } ?? "" : ""
    if let address {
      lines.append("[\(text)\(number)](\(address))", .item)
    } else {
      lines.append(options.showsAddresses ? "[link \"\(text)\"\(number)]" : text, .item)
    }
  }

  /// Nil if it leads nowhere that has an address.
  private func address(of node: Node) -> String? {
    guard options.showsAddresses, !node.url.isEmpty, node.url.utf8.count <= Self.maximumAddressBytes
    else { return nil }
    for scheme in ["javascript:", "data:", "blob:"] where node.url.lowercased().hasPrefix(scheme) {
      return nil
    }
    // Within the page.
    if node.url.hasPrefix(url + "#") { return String(node.url.dropFirst(url.count)) }
    return node.url
  }

  private func headingLevel(
    _ children: [String], _ tree: AccessibilityTree, _ depth: Int
  ) -> Int? {
    guard depth < 4 else { return nil }
    for child in children {
      guard let node = tree.nodes[child] else { continue }
      if node.role == "heading" { return node.level }
      if let level = headingLevel(node.children, tree, depth + 1) { return level }
    }
    return nil
  }
}
