import JSON
package import WebSocket

/// How a client of a browser behaves.
package struct CDPConfiguration: Sendable {
  /// Of the connection. Messages may have 256 MiB: screenshots and traces are large.
  package var webSocket = WebSocketConfiguration()
  /// Of a command that is given no other.
  package var callTimeout = Duration.seconds(30)
  /// Commands without a reply.
  package var maximumPendingCalls = 1024
  /// Of a message's JSON, beside its length.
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
