import JSON
import TestSupport
import Testing

@testable import WebTools

/// Malformed accessibility trees.
@Suite struct AccessibleTextWriterTests {
  private typealias Node = AccessibilityTree.Node

  private func write(
    _ nodes: [String: AccessibilityTree.Node], _ options: AccessibleText.Options = .init()
  ) -> AccessibleText {
    var writer = AccessibleTextWriter(options, url: "http://x/")
    return writer.write(AccessibilityTree(root: "0", nodes: nodes))
  }

  @Test func anInvalidTreeHasNoText() {
    #expect(write([:]).text == "")
    #expect(write(["0": Node(role: "generic", children: ["7", "8"])]).text == "")
    // A cyclic tree.
    let nodes = [
      "0": Node(role: "generic", children: ["1"]),
      "1": Node(role: "listitem", children: ["2", "0"]),
      "2": Node(role: "StaticText", name: "x"),
    ]
    #expect(write(nodes).text.hasPrefix("- x\n"))
  }

  @Test func cyclicTreesTerminate() {
    for role in ["generic", "row", "heading", "link", "LabelText", "code", "none", "combobox"] {
      let nodes = [
        "0": Node(role: role, children: ["0", "0", "1"]),
        "1": Node(role: "StaticText", name: "x"),
      ]
      #expect(write(nodes).text.utf8.count <= 200_000)
    }
  }

  @Test(arguments: ["StaticText", "button", "link", "img", "textbox"])
  func invisibleCharactersAreRemoved(role: String) {
    #expect(write(["0": Node(role: role, name: "A c\u{E0049}a\u{202E}t")]).text.contains("A cat"))
  }

  @Test func outputNeverExceedsTheLimit() {
    var random = SeededRandom(seed: 1)
    let roles = [
      "StaticText", "heading", "listitem", "list", "link", "button", "row", "cell", "generic",
      "none", "blockquote", "LineBreak", "code", "LabelText", "Iframe", "combobox", "option",
    ]
    for _ in 0..<Soak.size(40, soaking: 300) {
      var nodes: [String: Node] = [:]
      for number in 0..<40 {
        var node = Node(role: roles.randomElement(using: &random) ?? "")
        let piece = ["a", "é ", "\n", "👋"].randomElement(using: &random) ?? ""
        node.name = String(repeating: piece, count: number)
        // A child has one parent.
        node.children = (number * 2 + 1...number * 2 + 2).map { "\($0)" }
        nodes["\(number)"] = node
      }
      var options = AccessibleText.Options()
      options.maximumBytes = Int.random(in: 0...2000, using: &random)
      let text = write(nodes, options)
      #expect(text.text.utf8.count <= options.maximumBytes)
      options.maximumBytes = 1 << 20
      #expect(!write(nodes, options).isTruncated)
    }
  }

  @Test func incompleteRepliesAreTolerated() throws {
    let document = try JSONDocument(
      parsing: Array(
        """
        {"nodes": [{"nodeId": "1", "ignored": false, "role": {"value": "RootWebArea"},
          "childIds": ["2", "3"]}, 7, {},
         {"nodeId": "2", "role": {"value": "checkbox"}, "name": {"value": "A"},
          "backendDOMNodeId": 12, "properties": [{"name": "checked", "value": {"value": "mixed"}},
          {"name": "disabled", "value": {"value": true}}, {"name": "x"}, 1]},
         {"nodeId": "3", "role": {"value": "slider"}, "value": {"value": 5}}]}
        """.utf8))
    let tree = AccessibilityTree(document.root, limit: 10)
    var options = AccessibleText.Options()
    options.includesElementIDs = true
    var writer = AccessibleTextWriter(options, url: "")
    #expect(writer.write(tree).text == "[checkbox \"A\" mixed disabled #12] [slider = \"5\"]")
    #expect(AccessibilityTree(document.root, limit: 1).nodes.count == 1)
  }
}
