package import NIOCore

/// A client's connection and the one to a server that belongs to it: what comes at one side goes on
/// at the other, frame by frame.
///
/// All of it happens on the event loop of both channels.
package protocol WebSocketRelay: AnyObject {
  /// Whether what is read at a side could be passed on at once.
  func mayRead(_ side: WebSocketSide) -> Bool

  /// There is room at one of the sides again, or none any more.
  func writabilityChanged()

  func read(_ bytes: ByteBuffer, at side: WebSocketSide)

  /// The other end of a side is gone, or says no more. Called once for each side.
  func ended(_ side: WebSocketSide)

  /// What was written to both channels is to go out.
  func flush()
}
