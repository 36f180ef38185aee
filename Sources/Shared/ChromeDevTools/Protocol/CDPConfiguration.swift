import JSON
package import WebSocket

/// The limits and timeouts of a ``CDPClient``.
package struct CDPConfiguration: Sendable {
  /// The connection's settings. Messages may be up to 256 MiB, since screenshots and traces are
  /// large.
  package var webSocket = WebSocketConfiguration()
  /// The default time limit of a command.
  package var callTimeout = Duration.seconds(30)
  /// The maximum number of commands that wait for a reply.
  package var maximumPendingCalls = 1024
  /// The maximum nesting depth of a message.
  package var maximumJSONDepth = 512
  package var maximumJSONValues = 1 << 23

  package init() {
    webSocket.maximumMessageBytes = 256 << 20
    webSocket.receiveBufferBytes = 8 << 20
  }

  var jsonLimits: JSONDocument.Limits {
    JSONDocument.Limits(
      bytes: webSocket.maximumMessageBytes, depth: maximumJSONDepth, values: maximumJSONValues)
  }
}
