import JSON

/// Shortens tool names for the provider and restores them in responses.
///
/// OpenAI allows 64 bytes and Anthropic 128, and MCP tool names often exceed 64. A shortened name
/// ends in a hash of the original.
package struct ToolNames: Sendable, Hashable {
  private static let maximumBytes = 64

  /// The original names, keyed by shortened name.
  private let originals: [String: String]

  package init() { originals = [:] }

  /// `tools` is the request's `tools` array.
  init(tools: JSONNode?) {
    var originals: [String: String] = [:]
    for tool in tools?.elements ?? [] {
      guard let name = try? tool.field("name")?.string else { continue }
      let short = Self.upstream(name)
      if short != name { originals[short] = name }
    }
    self.originals = originals
  }

  /// Returns the name to send. It is deterministic, so the history matches the tool list.
  static func upstream(_ name: String) -> String {
    guard name.utf8.count > maximumBytes else { return name }
    // FNV-1a suffices: it only has to distinguish the names in one request.
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    for byte in name.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
    let digits = String(hash, radix: 16)
    let suffix = "_" + String(repeating: "0", count: 16 - digits.utf8.count) + digits
    // Cut at a scalar boundary, because a grapheme cluster can be arbitrarily long.
    var end = name.utf8.index(name.startIndex, offsetBy: maximumBytes - suffix.utf8.count)
    while end.samePosition(in: name.unicodeScalars) == nil { end = name.utf8.index(before: end) }
    return name[..<end] + suffix
  }

  /// Returns the client's name for a tool that the provider called.
  func original(_ name: String) -> String { originals[name] ?? name }
}
