/// The text of each element in a small XML response, by its path below the root: `Error/Code`.
package struct XMLFields {
  private var texts: [String: String] = [:]
  /// The name of the root element.
  package private(set) var root = ""

  /// Parses a complete document.
  package init(_ bytes: [UInt8]) throws(XMLError) {
    var path: [String] = []
    try XMLReader().parse(bytes, isFinal: true) { event in
      switch event {
      case .start(let name):
        if path.isEmpty { root = name }
        path.append(name)
      case .text(let text):
        texts[path.dropFirst().joined(separator: "/"), default: ""] += text
      case .end:
        let key = path.dropFirst().joined(separator: "/")
        if texts[key] == nil { texts[key] = "" }
        path.removeLast()
      }
    }
  }

  package subscript(path: String) -> String? { texts[path] }
}
