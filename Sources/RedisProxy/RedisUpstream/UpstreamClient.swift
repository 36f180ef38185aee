package import NIOCore
package import RedisCommands

/// A client of the proxy, as the connections that carry its commands see it.
package protocol UpstreamClient: AnyObject {
  /// Whether it still gets replies.
  var isActive: Bool { get }
  var isClosed: Bool { get }

  /// Accepts reply bytes, in which `replies` replies end. In a tunnel that number is 0.
  func deliver(_ bytes: ByteBuffer, replies: Int, from upstream: UpstreamConnection)
  /// Sees the reply to a transaction command before it is delivered.
  func observe(_ reply: Span<UInt8>, isError: Bool, to command: TransactionCommand)
  /// Learns the outcome of a `RESET` that it has sent through its tunnel.
  func resetEnded(isAccepted: Bool)
  /// Expects from `new` the reads that `old` has lost. Returns false if they cannot be repeated.
  func moveReads(from old: UpstreamConnection, to new: UpstreamConnection) -> Bool
  func scheduleFlush()
  func flush()
  func closeGracefully()
  func closeSlowClient()
}
