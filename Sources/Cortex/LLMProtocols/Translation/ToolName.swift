import Core

/// A tool's name as the client knows it.
struct ToolName: Sendable, Hashable {
  private static let maximumBytes = 64

  var name: String
  /// The group of tools that it belongs to in the Responses API.
  var namespace: String?
  /// Whether it is a custom tool of the Responses API, whose input is free text. The provider sees
  /// a function with one string parameter, `input`.
  var isCustom = false
  /// Whether it is the `tool_search` tool of the Responses API, run by the client.
  var isToolSearch = false

  init(_ name: String, namespace: String? = nil, isCustom: Bool = false) {
    self.name = name
    self.namespace = namespace
    self.isCustom = isCustom
  }

  /// The name for the provider. It is deterministic, so the history matches the tool list.
  ///
  /// OpenAI allows 64 bytes and Anthropic 128, and MCP tool names often exceed 64. A shortened name
  /// ends in a hash of the original.
  var upstream: String {
    // `functions` is the default namespace, which calls may leave out.
    let name = namespace.flatMap { $0 == "functions" ? nil : "\($0)__\(self.name)" } ?? name
    guard name.utf8.count > Self.maximumBytes else { return name }
    let suffix = "_" + name.shortHash(length: 16)
    return name.prefix(bytes: Self.maximumBytes - suffix.utf8.count) + suffix
  }
}

extension String {
  /// Returns `length` hexadecimal digits, at most 16. FNV-1a suffices, because the hash only has to
  /// distinguish the names or IDs in one request.
  func shortHash(length: Int) -> String {
    String(FNV1a.hash64(utf8).hexString.suffix(length))
  }
}
