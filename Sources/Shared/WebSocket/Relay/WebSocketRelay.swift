package import NIOCore

/// Forwards frames between a client's connection and the matching connection to a server.
///
/// All methods are called on the event loop that both channels share.
package protocol WebSocketRelay: AnyObject {
  /// Whether data read from a side could be forwarded immediately.
  func canRead(from side: WebSocketSide) -> Bool

  /// Called when the writability of either channel changes.
  func writabilityChanged()

  func read(_ bytes: ByteBuffer, at side: WebSocketSide)

  /// Called once per side, when its peer has disconnected or stopped sending.
  func peerDisconnected(_ side: WebSocketSide)

  /// Flushes both channels.
  func flush()
}
