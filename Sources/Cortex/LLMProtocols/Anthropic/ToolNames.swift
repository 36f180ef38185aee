import JSON

/// The names of tools that OpenAI does not take as they are.
///
/// It allows 64 bytes where Anthropic allows 128, and names of MCP tools are often longer than that.
/// Such a name is shortened in requests, with a hash of it at its end, and restored in answers.
package struct ToolNames: Sendable, Hashable {
  private static let maximumBytes = 64

  /// The client's names by their shortened ones.
  private let originals: [String: String]

  package init() { originals = [:] }

  /// - Parameter tools: the tools of a request, if it has any.
  init(tools: JSONNode?) {
    var originals: [String: String] = [:]
    for tool in tools?.elements ?? [] {
      guard let name = try? tool.field("name")?.string else { continue }
      let short = Self.upstream(name)
      if short != name { originals[short] = name }
    }
    self.originals = originals
  }

  /// The name for the provider: the same for the same name, so that history and tools agree.
  static func upstream(_ name: String) -> String {
    guard name.utf8.count > maximumBytes else { return name }
    // FNV-1a: it only has to tell the names of one request apart.
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    for byte in name.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
    let digits = String(hash, radix: 16)
    let suffix = "_" + String(repeating: "0", count: 16 - digits.utf8.count) + digits
    // Between two scalars: letters may have any number of them.
    var end = name.utf8.index(name.startIndex, offsetBy: maximumBytes - suffix.utf8.count)
    while end.samePosition(in: name.unicodeScalars) == nil { end = name.utf8.index(before: end) }
    return name[..<end] + suffix
  }

  /// The client's name of a tool that the provider wants called.
  func original(_ name: String) -> String { originals[name] ?? name }
}
