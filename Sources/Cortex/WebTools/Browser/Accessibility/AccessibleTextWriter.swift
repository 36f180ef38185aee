import Core

/// Renders a web page's accessibility tree as Markdown-like ``AccessibleText``.
///
/// Lowercase roles are WAI-ARIA's, and capitalized ones are Chromium's own.
struct AccessibleTextWriter {
  typealias Node = AccessibilityTree.Node

  /// Bounds the recursion. Deeper nodes rarely add readable content.
  private static let maximumDepth = 400

  private let options: AccessibleText.Options
  /// The page's URL, used to shorten links to its fragments.
  private let url: String
  /// The trees of iframes, keyed by the DOM node ID of each `<iframe>` element.
  private let frames: [Int: AccessibilityTree]
  private var lines: TextLines
  /// The names of controls. A label with the same text is omitted.
  private var controlNames: Set<String> = []
  private let visits = VisitBudget()

  /// Limits node visits. It is shared with the copies of the writer that render subtrees.
  private final class VisitBudget {
    var count = 0
    /// A few visits per node, so that a cyclic tree terminates.
    var limit = 0

    /// Counts a visit, and returns whether it is within the limit.
    func begin() -> Bool {
      count += 1
      return count <= limit
    }
  }

  init(_ options: AccessibleText.Options, url: String, frames: [Int: AccessibilityTree] = [:]) {
    self.options = options
    self.url = String(url.prefix { $0 != "#" })
    self.frames = frames
    lines = TextLines(limit: options.maximumBytes)
  }

  mutating func write(_ tree: AccessibilityTree) -> AccessibleText {
    write(tree, depth: 0)
    lines.endLine()
    var text = lines.text.withoutInvisibleCharacters
    while text.last == "\n" { text.removeLast() }
    return AccessibleText(text: text, isTruncated: lines.isTruncated)
  }

  private mutating func write(_ tree: AccessibilityTree, depth: Int) {
    visits.limit += 1000 + 8 * tree.nodes.count
    for node in tree.nodes.values where node.isControl {
      controlNames.insert(node.name.collapsingWhitespace)
    }
    if let root = tree.root { write(root, tree, depth) }
  }

  private mutating func write(_ id: String, _ tree: AccessibilityTree, _ depth: Int) {
    guard let node = tree.nodes[id], depth < Self.maximumDepth, !lines.isTruncated, visits.begin()
    else { return }
    if node.isControl {
      lines.append(control(node, tree), .item)
      // A tree item's name does not include its children.
      if node.role == "treeitem" { writeBlock(node.children, tree, depth) }
      return
    }
    switch node.role {
    case "StaticText": lines.append(node.name)
    case "LineBreak": lines.endLine()
    case "ListMarker": setMarker(node.name)
    case "heading": writeHeading(node, tree, depth)
    case "link": writeLink(node, tree, depth)
    case "image", "img", "Canvas", "Video", "Audio", "graphics-document", "graphics-symbol":
      let name = node.name.collapsingWhitespace
      if !name.isEmpty { lines.append("[\(node.displayRole) \"\(name)\"]", .item) }
    case "list", "directory", "menu", "menubar", "tablist", "listbox", "tree", "radiogroup",
      "DescriptionList":
      writeBlock(node.children, tree, depth)
    case "listitem":
      writeIndented(node.children, tree, depth, "  ", first: "- ")
    case "definition":
      writeIndented(node.children, tree, depth, "  ", first: ": ")
    case "blockquote": writeIndented(node.children, tree, depth, "> ", first: nil)
    case "row" where node.children.count > 1: writeRow(node, tree, depth)
    case "splitter", "separator":
      lines.endLine()
      lines.append("---")
      lines.endLine()
    case "code":
      let text = plainText(of: node.children, tree, depth)
      lines.append(text.contains("\n") || text.isEmpty ? text : "`\(text)`")
    case "LabelText": writeLabel(node, tree, depth)
    case "dialog", "alertdialog":
      lines.endLine()
      lines.append("[\(node.role) \"\(node.name.collapsingWhitespace)\"]", .item)
      writeBlock(node.children, tree, depth)
    case "Iframe", "IframePresentational": writeFrame(node, depth)
    // The target of a link, such as `<a name="x"></a>`, can be in the middle of a sentence.
    case "generic" where node.children.isEmpty && node.name.isEmpty: lines.endWord()
    case _ where Self.inlineRoles.contains(node.role): writeChildren(node.children, tree, depth)
    default:
      if node.children.isEmpty { lines.append(node.name, .item) }
      writeBlock(node.children, tree, depth)
    }
  }

  /// Roles that do not start a new line.
  private static let inlineRoles: Set<String> = [
    "none", "emphasis", "strong", "mark", "insertion", "deletion", "subscript", "superscript",
    "time", "Abbr", "Ruby", "RubyAnnotation", "suggestion", "presentation", "math",
    "MathMLMath", "Legend", "SvgRoot", "Figcaption",
  ]

  private mutating func writeChildren(
    _ children: [String], _ tree: AccessibilityTree, _ depth: Int
  ) {
    for child in children { write(child, tree, depth + 1) }
  }

  private mutating func writeBlock(
    _ children: [String], _ tree: AccessibilityTree, _ depth: Int
  ) {
    lines.endLine()
    writeChildren(children, tree, depth)
    lines.endLine()
  }

  private mutating func writeIndented(
    _ children: [String], _ tree: AccessibilityTree, _ depth: Int, _ prefix: String, first: String?
  ) {
    lines.endLine()
    lines.indent(prefix, first: first)
    writeChildren(children, tree, depth)
    lines.endLine()
    lines.outdent()
  }

  /// Uses a list item's own marker, such as `1.`, instead of the default bullet.
  private mutating func setMarker(_ name: String) {
    let text = name.collapsingWhitespace
    if text.contains(where: { $0.isNumber || $0.isLetter }) { lines.setMarker(text + " ") }
  }

  private mutating func writeHeading(_ node: Node, _ tree: AccessibilityTree, _ depth: Int) {
    lines.endLine()
    lines.requestBlankLine()
    let text = plainText(of: node.children, tree, depth).collapsingWhitespace
    let title = text.isEmpty ? node.name.collapsingWhitespace : text
    if !title.isEmpty {
      lines.append(String(repeating: "#", count: min(max(node.level, 1), 6)) + " " + title)
    }
    lines.endLine()
  }

  private mutating func writeRow(_ node: Node, _ tree: AccessibilityTree, _ depth: Int) {
    lines.endLine()
    let cells = node.children.map { plainText(of: [$0], tree, depth).collapsingWhitespace }
    guard cells.contains(where: { !$0.isEmpty }) else { return }
    lines.append("| " + cells.joined(separator: " | ") + " |")
    lines.endLine()
    if node.children.allSatisfy({ tree.nodes[$0]?.role == "columnheader" }) {
      lines.append("|" + String(repeating: "---|", count: cells.count))
      lines.endLine()
    }
  }

  private mutating func writeLabel(_ node: Node, _ tree: AccessibilityTree, _ depth: Int) {
    let controls = node.children.filter { hasControl($0, tree, depth + 1) }
    if !controls.isEmpty { return writeChildren(controls, tree, depth) }
    let text = plainText(of: node.children, tree, depth)
    if !controlNames.contains(text.collapsingWhitespace) { lines.append(text) }
  }

  private func hasControl(_ id: String, _ tree: AccessibilityTree, _ depth: Int) -> Bool {
    guard let node = tree.nodes[id], depth < Self.maximumDepth, visits.begin() else {
      return false
    }
    return node.isControl || node.children.contains { hasControl($0, tree, depth + 1) }
  }

  private mutating func writeFrame(_ node: Node, _ depth: Int) {
    lines.endLine()
    if let element = node.element, let tree = frames[element] {
      write(tree, depth: depth + 1)
    } else if !node.name.isEmpty {
      lines.append("[frame \"\(node.name.collapsingWhitespace)\"]", .item)
    }
    lines.endLine()
  }

  /// Renders some subtrees into a separate string.
  private func plainText(of ids: [String], _ tree: AccessibilityTree, _ depth: Int) -> String {
    var subwriter = self
    subwriter.lines = TextLines(limit: options.maximumBytes)
    subwriter.writeChildren(ids, tree, depth)
    subwriter.lines.endLine(keepsSpaces: true)
    return subwriter.lines.text.last == "\n"
      ? String(subwriter.lines.text.dropLast()) : subwriter.lines.text
  }

  // MARK: Controls and links

  private static let maximumNameBytes = 400
  private static let maximumValueBytes = 2000
  private static let maximumURLBytes = 2000
  private static let maximumOptions = 30

  private func control(_ node: Node, _ tree: AccessibilityTree) -> String {
    var text = "[\(node.displayRole)"
    let name = node.name.collapsingWhitespace.prefix(bytes: Self.maximumNameBytes)
    if !name.isEmpty { text += " \"\(name)\"" }
    let value = node.value.prefix(bytes: Self.maximumValueBytes)
    if !value.isEmpty, value != name {
      text += " = \"\(value.replacing("\n", with: "\\n"))\""
    }
    let choices = choices(node, tree)
    if !choices.isEmpty { text += " of " + choices.joined(separator: ", ") }
    // A list box renders the same whether it is open or closed.
    let hidden = choices.isEmpty ? [] : ["expanded", "collapsed"]
    for state in node.states where !hidden.contains(state) { text += " \(state)" }
    if options.includesElementIDs, let element = node.element { text += " #\(element)" }
    return text + "]"
  }

  /// Returns the options of a combo box or list box.
  private func choices(_ node: Node, _ tree: AccessibilityTree) -> [String] {
    guard ["combobox", "listbox", "PopUpButton"].contains(node.role) else { return [] }
    var choices: [String] = []
    var rest = node.children[...]
    while let id = rest.popFirst(), choices.count <= Self.maximumOptions, visits.begin() {
      guard let child = tree.nodes[id] else { continue }
      guard child.role == "option" else {
        rest.append(contentsOf: child.children)
        continue
      }
      let isSelected = child.states.contains("selected") && node.role == "listbox"
      choices.append("\"\(child.name.collapsingWhitespace)\"" + (isSelected ? " selected" : ""))
    }
    if choices.count > Self.maximumOptions { choices[choices.count - 1] = "…" }
    return choices
  }

  private mutating func writeLink(_ node: Node, _ tree: AccessibilityTree, _ depth: Int) {
    let name = node.name.collapsingWhitespace
    let text = name.isEmpty ? plainText(of: node.children, tree, depth).collapsingWhitespace : name
    let address = address(of: node)
    guard !text.isEmpty || address != nil else { return }
    // The link contains a heading.
    if lines.isAtLineStart, let level = headingLevel(node.children, tree, 0) {
      lines.requestBlankLine()
      lines.append(String(repeating: "#", count: min(max(level, 1), 6)) + " ")
    }
    let idSuffix = options.includesElementIDs ? node.element.map { " #\($0)" } ?? "" : ""
    if let address {
      lines.append("[\(text)\(idSuffix)](\(address))", .item)
    } else {
      lines.append(options.includesURLs ? "[link \"\(text)\"\(idSuffix)]" : text, .item)
    }
  }

  /// Returns the URL to show for a link, or nil if it has no useful one.
  private func address(of node: Node) -> String? {
    guard options.includesURLs, !node.url.isEmpty, node.url.utf8.count <= Self.maximumURLBytes
    else { return nil }
    for scheme in ["javascript:", "data:", "blob:"] where node.url.lowercased().hasPrefix(scheme) {
      return nil
    }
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

extension AccessibilityTree.Node {
  /// Interactive roles. They are rendered with their states and without their children.
  private static let controls: Set<String> = [
    "button", "checkbox", "radio", "switch", "textbox", "searchbox", "combobox", "listbox",
    "slider", "spinbutton", "menuitem", "menuitemcheckbox", "menuitemradio", "tab", "option",
    "treeitem", "DisclosureTriangle", "DisclosureTriangleGrouped", "PopUpButton", "ToggleButton",
    "ColorWell", "Date", "DateTime", "InputTime", "progressbar", "meter", "scrollbar",
  ]

  fileprivate var isControl: Bool { !isIgnored && Self.controls.contains(role) }

  /// The role as it appears in the text.
  fileprivate var displayRole: String {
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
