import Core

/// Maps the tool names of a Model Context Protocol (MCP) server to unique function names of at most
/// 64 letters, digits, underscores and hyphens
/// (https://platform.openai.com/docs/guides/function-calling).
///
/// Each name starts with the server's name and `__`, which server names cannot contain. The result
/// does not depend on the order of the list.
struct ToolNames {
  static let maximumLength = 64

  private let server: String
  /// The number of tools that map to each sanitized name.
  private var uses: [String: Int] = [:]

  init(server: String, tools: [String]) {
    self.server = server
    for tool in tools { uses[sanitized(tool), default: 0] += 1 }
  }

  func name(of tool: String) -> String {
    let sanitized = sanitized(tool)
    let isExact = sanitized == prefix + tool
    if sanitized.utf8.count <= Self.maximumLength, isExact || uses[sanitized] == 1 {
      return sanitized
    }
    return "\(sanitized.prefix(Self.maximumLength - 9))_\(Self.digest(tool))"
  }

  private var prefix: String { "\(server)__" }

  private func sanitized(_ tool: String) -> String {
    prefix
      + String(String.UnicodeScalarView(tool.unicodeScalars.map { Self.allows($0) ? $0 : "_" }))
  }

  static func allows(_ scalar: Unicode.Scalar) -> Bool {
    switch scalar {
    case "a"..."z", "A"..."Z", "0"..."9", "_", "-": true
    default: false
    }
  }

  /// Returns 32-bit FNV-1a as 8 hexadecimal digits, which is stable across processes.
  private static func digest(_ text: String) -> String { FNV1a.hash32(text.utf8).hexString }
}
