import JSON

/// The keys and encoding of the tool results that the agent caches, so that a repeated call need
/// not run again.
enum ToolResultCache {
  /// Longer texts are not cached, because a few would evict all other results.
  static let maximumTextBytes = 1 << 20

  /// Returns the cache key for a call. It does not depend on the order of the arguments.
  static func secret(_ tool: String, _ arguments: JSONValue, target: ToolTarget?) -> String {
    // A caller without the account can make the same call, and must get the public result.
    let account = if case .account(let name) = target?.kind { name } else { "" }
    var writer = JSONWriter()
    write(arguments, to: &writer)
    return "tool:\(tool):\(account):\(writer.string)"
  }

  private static func write(_ value: JSONValue, to writer: inout JSONWriter) {
    switch value {
    case .object(let object):
      writer.beginObject()
      for (key, value) in object.members.sorted(by: { $0.key < $1.key }) {
        writer.key(key)
        write(value, to: &writer)
      }
      writer.endObject()
    case .array(let elements):
      writer.beginArray()
      for element in elements { write(element, to: &writer) }
      writer.endArray()
    default: value.write(to: &writer)
    }
  }

  static func encode(_ result: ToolResult) -> [UInt8] {
    var writer = JSONWriter(reserving: result.text.utf8.count + 64)
    writer.object { object in
      object.field("text", result.text)
      object.field("preamble", result.preamble)
      if let section = result.section { object.field("section", section) }
      if let source = result.source { object.field("source", source) }
    }
    return writer.bytes
  }

  static func decode(_ bytes: [UInt8]) -> ToolResult? {
    guard let root = try? JSONDocument(parsing: bytes).root,
      let text = try? root.field("text")?.string
    else { return nil }
    var result = ToolResult(text, source: try? root.field("source")?.string)
    result.preamble = (try? root.field("preamble")?.string) ?? ""
    result.section = try? root.field("section")?.integer
    return result
  }
}
