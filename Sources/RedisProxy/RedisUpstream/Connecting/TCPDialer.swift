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
    var bootstrap = ClientBootstrap(group: eventLoop)
      .connectTimeout(timeout)
      .channelOption(.socketOption(.so_keepalive), value: 1)
      .channelOption(TCPKeepalive.userTimeout, value: 20_000)
      .channelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 1 << 20))
    // Keepalive detects a dead server even while the connection is idle or blocked.
    for (option, value) in TCPKeepalive.options(idle: 10, interval: 5, count: 3) {
      bootstrap = bootstrap.channelOption(option, value: value)
    }
    return bootstrap.connect(to: address)
  }
}

/// Linux socket options that detect a dead peer; see tcp(7).
package enum TCPKeepalive {
  package typealias Option = ChannelOptions.Types.SocketOption

  /// `TCP_USER_TIMEOUT`: how long sent data may stay unacknowledged, in milliseconds.
  static let userTimeout = option(18)

  /// - Parameters:
  ///   - idle: The idle seconds before the first probe (`TCP_KEEPIDLE`).
  ///   - interval: The seconds between probes (`TCP_KEEPINTVL`).
  ///   - count: The number of failed probes that close the connection (`TCP_KEEPCNT`).
  package static func options(idle: Int, interval: Int, count: Int) -> [(
    option: Option, value: Int
  )] {
    [(option(4), idle), (option(5), interval), (option(6), count)]
  }

  private static func option(_ number: CInt) -> Option {
    Option(level: .tcp, name: NIOBSDSocket.Option(rawValue: number))
  }
}
