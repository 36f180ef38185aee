package import ServiceKit

/// The address and limits of a Model Context Protocol (MCP) server, which provides tools to the
/// agent (https://modelcontextprotocol.io/specification).
package struct MCPServer: Sendable {
  /// The name used in errors and as the prefix of its tool names.
  package var name: String
  /// The Streamable HTTP endpoint. The query may hold a key, so messages never include it.
  package var address: WebAddress
  /// Headers for every request, usually `Authorization`.
  package var headers: [(name: String, value: Secret)] = []
  /// The tools to offer, by their names on the server. Nil offers all.
  package var tools: Set<String>?
  /// The timeout of a tool call. Progress notifications do not extend it.
  package var timeout = Duration.seconds(60)
  /// The timeout for opening a session or fetching a page of the tool list.
  package var controlTimeout = Duration.seconds(20)

  /// The size limit of a message in bytes, including base64 images.
  package var messageLimit = 16 << 20
  /// The maximum number of tools. Models accept fewer, and work best with few.
  package var toolLimit = 256
  /// The size limit of a tool definition in bytes. Definitions are part of every prompt.
  package var definitionLimit = 32 << 10
  /// How long the tool list is cached unless the server reports a change.
  package var listLifetime = Duration.seconds(300)
}
