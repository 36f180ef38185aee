import Core
import JSON
import ServiceKit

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

  /// Lists every problem in the file. It never includes header values.
  package struct ValidationError: Error, CustomStringConvertible {
    package let description: String
  }

  private let environment: [String: String]
  private var problems: [String] = []

  package static func read(
    _ bytes: [UInt8], environment: [String: String]
  ) throws(ValidationError) -> [MCPServer] {
    var file = MCPServersFile(environment: environment)
    let servers = file.entries(bytes).compactMap { file.read($0, $1) }
    guard file.problems.isEmpty else {
      throw ValidationError(description: file.problems.joined(separator: "; "))
    }
    return servers
  }

  private init(environment: [String: String]) { self.environment = environment }

  private mutating func entries(_ bytes: [UInt8]) -> [(key: String, value: JSONNode)] {
    do throws(JSONError) {
      let members = try JSONDocument(
        parsing: bytes, limits: .init(bytes: Self.maximumBytes, depth: 8, values: 1 << 16)
      ).root.members
      guard members.count == 1, members[0].key == "mcpServers", members[0].value.isObject else {
        problems.append(#"it must be an object with an object "mcpServers", and nothing else"#)
        return []
      }
      let entries = members[0].value.members
      if entries.count > Self.maximumServers {
        problems.append("it has more than \(Self.maximumServers) servers")
      }
      return entries
    } catch {
      problems.append("it is not valid JSON: \(error)")
      return []
    }
  }

  private mutating func read(_ name: String, _ node: JSONNode) -> MCPServer? {
    let isAllowed =
      (1...32).contains(name.utf8.count) && name.unicodeScalars.allSatisfy(ToolNames.allows)
      && !name.contains("__") && !name.hasSuffix("_")
    if !isAllowed {
      problems.append(
        "server \"\(name.oneLine(to: 64))\": a name has at most 32 of A-Z a-z 0-9 - _, no two _ "
          + "in a row and none at its end")
    }
    guard node.isObject else {
      addProblem(name, "must be an object")
      return nil
    }
    let members = node.members
    for (index, member) in members.enumerated()
    where members[..<index].contains(where: { $0.key == member.key }) {
      addProblem(name, "\"\(member.key.oneLine(to: 64))\" is duplicated")
    }
    var server: MCPServer?
    if let text = members.first(where: { $0.key == "url" })?.value.string {
      if let address = expanded(text, name, "url").flatMap({ WebAddress($0) }) {
        server = MCPServer(name: name, address: address)
      } else {
        addProblem(name, "\"url\" must be https://host/path or http://…")
      }
    } else {
      addProblem(name, "\"url\" is missing: only remote servers are supported, not commands")
    }
    for (field, value) in members {
      switch field {
      case "url": continue
      case "headers": server?.headers = headers(value, name)
      case "tools":
        let tools = value.elements.compactMap(\.string)
        if tools.isEmpty || tools.count != value.elements.count {
          addProblem(name, "\"tools\" must be a list of names; leave it out for all tools")
        }
        server?.tools = Set(tools)
      case "timeout":
        guard let timeout = value.string.flatMap({ Duration(text: $0) }), timeout > .zero,
          timeout <= Self.maximumTimeout
        else {
          addProblem(
            name, "\"timeout\" must be a duration such as \"30s\" or \"5m\", at most an hour")
          continue
        }
        server?.timeout = timeout
      case "type":
        guard ["http", "streamable-http", "streamableHttp"].contains(value.string) else {
          addProblem(name, "\"type\" must be http: other transports are not supported")
          continue
        }
      default:
        addProblem(
          name,
          "\"\(field.oneLine(to: 64))\" is unknown; allowed: "
            + Self.fields.joined(separator: ", "))
      }
    }
    return server
  }

  private mutating func headers(
    _ node: JSONNode, _ server: String
  ) -> [(name: String, value: Secret)] {
    guard node.isObject else {
      addProblem(server, "\"headers\" must be an object of strings")
      return []
    }
    var headers: [(name: String, value: Secret)] = []
    for (name, value) in node.members {
      let location = "header \"\(name.oneLine(to: 64))\""
      guard HeaderSyntax.isName(name) else {
        addProblem(server, "\(location): invalid header name")
        continue
      }
      guard !HeaderSyntax.reserved.contains(name.lowercased()) else {
        addProblem(server, "\(location) is reserved by the client")
        continue
      }
      guard let text = value.string else {
        addProblem(server, "\(location) must be a string")
        continue
      }
      guard let expanded = expanded(text, server, location) else { continue }
      guard HeaderSyntax.isValue(expanded) else {
        addProblem(server, "\(location) must be one line of ASCII without surrounding whitespace")
        continue
      }
      headers.append((name, Secret(expanded)))
    }
    return headers
  }

  /// Expands environment variables, or records a problem and returns nil.
  private mutating func expanded(_ text: String, _ server: String, _ location: String) -> String? {
    do throws(VariableExpander.ValidationError) {
      return try VariableExpander.expand(text, environment)
    } catch {
      addProblem(server, "\(location): \(error)")
      return nil
    }
  }

  private mutating func addProblem(_ server: String, _ message: String) {
    problems.append("server \"\(server.oneLine(to: 64))\": \(message)")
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
    (1...256).contains(text.utf8.count)
      && text.utf8.allSatisfy { byte in
        byte.isASCIILetter || byte.isASCIIDigit || "!#$%&'*+-.^_`|~".utf8.contains(byte)
      }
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
