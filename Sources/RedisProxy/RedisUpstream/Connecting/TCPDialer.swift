package import NIOCore
import NIOPosix

/// Opens a channel to a server within a timeout. Tests substitute in-memory channels.
package typealias Dialer = (any EventLoop, SocketAddress, TimeAmount) -> EventLoopFuture<
  any Channel
>

/// The default ``Dialer``.
package enum TCPDialer {
  package static func connect(
    _ eventLoop: any EventLoop, _ address: SocketAddress, _ timeout: TimeAmount
  ) -> EventLoopFuture<any Channel> {
    // Keepalive detects a dead server even while the connection is idle or blocked.
    ClientBootstrap(group: eventLoop)
      .connectTimeout(timeout)
      .channelOption(.socketOption(.so_keepalive), value: 1)
      .channelOption(.tcpOption(.keepaliveIdle), value: 10)
      .channelOption(.tcpOption(.keepaliveInterval), value: 5)
      .channelOption(.tcpOption(.keepaliveCount), value: 3)
      .channelOption(.tcpOption(.userTimeout), value: 20_000)
      .channelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 1 << 20))
      .connect(to: address)
  }
}

/// Linux socket options that detect a dead peer; see tcp(7).
extension NIOBSDSocket.Option {
  /// `TCP_KEEPIDLE`: the idle seconds before the first probe.
  package static let keepaliveIdle = NIOBSDSocket.Option(rawValue: 4)
  /// `TCP_KEEPINTVL`: the seconds between probes.
  package static let keepaliveInterval = NIOBSDSocket.Option(rawValue: 5)
  /// `TCP_KEEPCNT`: the number of failed probes that close the connection.
  package static let keepaliveCount = NIOBSDSocket.Option(rawValue: 6)
  /// `TCP_USER_TIMEOUT`: how long sent data may stay unacknowledged, in milliseconds.
  static let userTimeout = NIOBSDSocket.Option(rawValue: 18)
}
