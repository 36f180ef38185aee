import Core
import LLMProtocols
package import ServiceKit

/// Parses the file that lists the agent's Model Context Protocol (MCP) tool servers. It has the
/// format that other MCP clients use.
///
/// The object `mcpServers` maps each server's name to these fields:
///
/// - `url`: The Streamable HTTP endpoint, such as `https://example.org/mcp`.
/// - `headers`: Optional, such as `{"Authorization": "Bearer ${TOKEN}"}`.
/// - `tools`: An optional list of the tools to offer.
/// - `timeout`: An optional timeout for tool calls, such as `30s`.
/// - `type`: Optional; `http` or `streamable-http`.
///
/// URLs and headers may refer to environment variables as `${NAME}` or `${NAME:-default}`.
package struct MCPServersFile {
  package static let maximumBytes = 1 << 20
  static let maximumServers = 64
  static let maximumTimeout = Duration.seconds(3600)
  private static let fields = ["url", "headers", "tools", "timeout", "type"]

  private let environment: [String: String]

  /// Parses a file's contents.
  ///
  /// - Parameter environment: The variables that URLs and headers can refer to.
  /// - Throws: Every problem in the file, without the values of headers.
  package static func read(
    _ bytes: [UInt8], environment: [String: String]
  ) throws(ConfigurationError) -> [MCPServer] {
    let reader = Self(environment: environment)
    var servers: [MCPServer] = []
    try ConfigurationObject.read(bytes, fields: ["mcpServers"]) { file in
      file.forEachMember("mcpServers", label: "server", fields: fields) { entry, name in
        if let server = reader.server(entry, name: name) { servers.append(server) }
      }
      if servers.count > maximumServers {
        file.report("it has more than \(maximumServers) servers")
      }
    }
    return servers
  }

  private func server(_ entry: ConfigurationObject, name: String) -> MCPServer? {
    let isAllowed =
      (1...32).contains(name.utf8.count) && name.unicodeScalars.allSatisfy(ToolNames.allows)
      && !name.contains("__") && !name.hasSuffix("_")
    if !isAllowed {
      entry.report(
        "a name has at most 32 of A-Z a-z 0-9 - _, no two _ in a row and none at its end")
    }
    if !entry.has("url") {
      entry.report("url", "is missing: only remote servers are supported, not commands")
    }
    let address = entry.optional("url", toBe: "https://host/path or http://…") { (text: String) in
      expanded(text, in: entry, at: "url").flatMap { WebAddress($0) }
    }
    let headers = headers(entry)
    let tools = entry.optional(
      "tools",
      toBe:
        "a list of names, each without a comma or whitespace around it; leave it out for all tools"
    ) { (tools: Set<String>) -> Set<String>? in
      let areNames = tools.allSatisfy { ConfiguredName.checked($0) != nil && !$0.contains(",") }
      return areNames && !tools.isEmpty ? tools : nil
    }
    let timeout = entry.optional(
      "timeout", toBe: #"a duration such as "30s" or "5m", at most an hour"#
    ) { (text: String) in
      Duration(text: text).flatMap { $0 > .zero && $0 <= Self.maximumTimeout ? $0 : nil }
    }
    _ = entry.optional("type", toBe: "http: other transports are not supported") { (type: String) in
      ["http", "streamable-http", "streamableHttp"].contains(type) ? type : nil
    }
    guard let address else { return nil }
    var server = MCPServer(name: name, address: address, headers: headers, tools: tools)
    if let timeout { server.timeout = timeout }
    return server
  }

  private func headers(_ entry: ConfigurationObject) -> [(name: String, value: Secret)] {
    let texts = entry.optional("headers", as: [String: String].self, toBe: "an object of strings")
    var headers: [(name: String, value: Secret)] = []
    for (name, text) in (texts ?? [:]).sorted(by: { $0.key < $1.key }) {
      let location = "header \"\(name.oneLine(to: 64))\""
      if !HeaderSyntax.isName(name) { entry.report("\(location): invalid header name") }
      if HeaderSyntax.reserved.contains(name.lowercased()) {
        entry.report("\(location) is reserved by the client")
      }
      guard let value = expanded(text, in: entry, at: location) else { continue }
      if !HeaderSyntax.isValue(value) {
        entry.report("\(location) must be one line of ASCII without surrounding whitespace")
      }
      headers.append((name, Secret(value)))
    }
    return headers
  }

  /// Expands environment variables, or reports a problem and returns nil.
  private func expanded(
    _ text: String, in entry: ConfigurationObject, at location: String
  ) -> String? {
    do throws(VariableExpander.ValidationError) {
      return try VariableExpander.expand(text, environment)
    } catch {
      entry.report("\(location): \(error)")
      return nil
    }
  }
}

/// Validates HTTP header names and values (RFC 9110, section 5).
private enum HeaderSyntax {
  /// The headers that the client sets itself, in lower case.
  static let reserved: Set = [
    "accept", "connection", "content-length", "content-type", "host", "last-event-id",
    "mcp-protocol-version", "mcp-session-id", "transfer-encoding", "upgrade",
  ]

  static func isName(_ text: String) -> Bool {
    (1...256).contains(text.utf8.count) && text.utf8.allSatisfy(\.isHTTPTokenByte)
  }

  static func isValue(_ text: String) -> Bool {
    text.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7f } && text.utf8.first != 0x20
      && text.utf8.last != 0x20 && text.utf8.count <= 16 << 10
  }
}

/// Expands `${NAME}` and `${NAME:-default}`.
private enum VariableExpander {
  struct ValidationError: Error, CustomStringConvertible {
    let description: String
  }

  /// Substituted values are not expanded again.
  static func expand(
    _ text: String, _ environment: [String: String]
  ) throws(ValidationError) -> String {
    var result = ""
    var rest = text[...]
    while let start = rest.firstRange(of: "${") {
      result += rest[..<start.lowerBound]
      rest = rest[start.upperBound...]
      guard let end = rest.firstIndex(of: "}") else {
        throw ValidationError(description: "a ${ has no closing }")
      }
      result += try value(of: rest[..<end], environment)
      rest = rest[rest.index(after: end)...]
    }
    return result + rest
  }

  private static func value(
    of reference: Substring, _ environment: [String: String]
  ) throws(ValidationError) -> String {
    let defaultMark = reference.firstRange(of: ":-")
    let name = String(reference[..<(defaultMark?.lowerBound ?? reference.endIndex)])
    guard !name.isEmpty, name.unicodeScalars.allSatisfy({ ToolNames.allows($0) && $0 != "-" })
    else {
      throw ValidationError(description: "a ${…} does not contain a variable name")
    }
    if let value = environment[name], !value.isEmpty { return value }
    guard let defaultMark else {
      throw ValidationError(description: "the variable \(name.oneLine(to: 64)) is not set")
    }
    return String(reference[defaultMark.upperBound...])
  }
}
