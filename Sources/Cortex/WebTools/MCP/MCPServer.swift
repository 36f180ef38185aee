package import ServiceKit

/// A remote server of the Model Context Protocol (https://modelcontextprotocol.io/specification), and
/// how much of anybody's time and memory it may take.
package struct MCPServer: Sendable {
  /// How users call it: part of the names of its tools, and in errors.
  package var name: String
  /// Of its endpoint for Streamable HTTP. The query may hold a key: it is in no message.
  package var address: WebAddress
  /// Sent with each request, mostly `Authorization`.
  package var headers: [(name: String, value: Secret)]
  /// The only tools of interest, by the server's names for them; nil: all.
  package var tools: Set<String>?
  /// For one call of a tool, whatever the server says meanwhile.
  package var timeout: Duration
  /// For what the client needs itself: a session, a page of the list of tools.
  package var controlTimeout = Duration.seconds(20)
  /// PEM: who may sign its certificate; nil for the system's authorities.
  package var authorityFile: String?

  /// Of one message, in bytes. Pictures come as text in it.
  package var messageLimit = 16 << 20
  /// Of the list. Models take fewer, and do better with still fewer.
  package var toolLimit = 256
  /// Of one tool in the list, in bytes: the model reads all of it each time.
  package var definitionLimit = 32 << 10
  /// How long the list is believed when nobody says that it has changed.
  package var listLifetime = Duration.seconds(300)

  package init(
    name: String, address: WebAddress, headers: [(name: String, value: Secret)] = [],
    tools: Set<String>? = nil, timeout: Duration = .seconds(60)
  ) {
    self.name = name
    self.address = address
    self.headers = headers
    self.tools = tools
    self.timeout = timeout
  }
}
