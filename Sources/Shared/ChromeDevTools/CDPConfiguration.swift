import JSON
package import WebSocket

/// The limits and timeouts of a ``CDPClient``.
package struct CDPConfiguration: Sendable {
  /// The settings of the handshake.
  package var webSocket = WebSocketConfiguration()
  /// The largest incoming message; less than 4 GiB. Screenshots and lists of targets can be large.
  package var maximumMessageBytes = 256 << 20
  /// After this much silence the client sends a ping, and after as much again it disconnects.
  package var keepAliveInterval = Duration.seconds(30)
  /// The client disconnects if the browser has not read a command after this long.
  package var sendTimeout = Duration.seconds(60)
  /// The default time limit of a command.
  package var callTimeout = Duration.seconds(30)
  /// The maximum number of commands that wait for a reply.
  package var maximumPendingCalls = 1024
  /// The maximum nesting depth of a message.
  package var maximumJSONDepth = 512
  package var maximumJSONValues = 1 << 23

  package init() {}

  var jsonLimits: JSONDocument.Limits {
    JSONDocument.Limits(
      bytes: maximumMessageBytes, depth: maximumJSONDepth, values: maximumJSONValues)
  }
}
