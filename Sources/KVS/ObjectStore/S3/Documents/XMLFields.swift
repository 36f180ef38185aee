/// The text of each element in a small XML response, by its path below the root: `Error/Code`.
struct XMLFields {
  private var texts: [String: String] = [:]
  /// The name of the root element.
  private(set) var root = ""

  /// Parses a complete document. Its `Key` element is ignored.
  init(_ bytes: [UInt8]) throws(XMLError) {
    // A server may send whitespace first, to keep the connection open during a slow operation.
    var bytes = Array(bytes.drop { " \t\r\n".utf8.contains($0) })
    // S3 echoes the key unencoded, even if it has characters that XML 1.0 forbids.
    if let start = bytes.indices.first(where: { bytes[$0...].starts(with: "<Key>".utf8) }),
      let end = bytes[start...].indices.first(where: { bytes[$0...].starts(with: "</Key>".utf8) })
    {
      bytes.removeSubrange(start..<(end + "</Key>".utf8.count))
    }
    var path: [String] = []
    for event in try XMLReader().parse(bytes, isFinal: true) {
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

  subscript(path: String) -> String? { texts[path] }
}
