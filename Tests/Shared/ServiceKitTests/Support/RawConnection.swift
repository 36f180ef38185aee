import Glibc
import NIOCore
import NIOPosix

@testable import ServiceKit

/// A raw TCP or Unix socket connection.
final class RawConnection {
  private var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
  private let channel: any Channel

  private init(_ inbound: NIOAsyncChannelInboundStream<ByteBuffer>, _ channel: any Channel) {
    self.inbound = inbound.makeAsyncIterator()
    self.channel = channel
  }

  static func with<Result: Sendable>(
    _ address: ListenAddress, _ body: (RawConnection) async throws -> Result
  ) async throws -> Result {
    let bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
    let wrap: @Sendable (any Channel) -> EventLoopFuture<NIOAsyncChannel<ByteBuffer, ByteBuffer>> =
      { channel in
        channel.eventLoop.makeCompletedFuture {
          try NIOAsyncChannel(wrappingChannelSynchronously: channel)
        }
      }
    let channel =
      switch address {
      case .tcp(let host, let port):
        try await bootstrap.connect(
          host: host.isEmpty ? "127.0.0.1" : host, port: port, channelInitializer: wrap)
      case .unix(let path):
        try await bootstrap.connect(unixDomainSocketPath: path, channelInitializer: wrap)
      case .abstract(let name):
        try await bootstrap.withConnectedSocket(
          try connect([0] + name.utf8), channelInitializer: wrap)
      }
    return try await channel.executeThenClose { inbound, _ in
      try await body(RawConnection(inbound, channel.channel))
    }
  }

  /// Returns once the text is written to the socket.
  func send(_ text: String) async throws {
    try await channel.writeAndFlush(ByteBuffer(string: text)).get()
  }

  /// Reads until the text ends with `end` or the connection closes.
  func receive(until end: String? = nil) async throws -> String {
    var received = ""
    do {
      while let bytes = try await inbound.next(isolation: #isolation) {
        received += String(buffer: bytes)
        if let end, received.hasSuffix(end) { break }
      }
    } catch let error as IOError where error.errnoCode == ECONNRESET {
      // A reset means that the server closed with unread input; treat it as a close.
    }
    return received
  }

  private static func connect(_ name: [UInt8]) throws -> CInt {
    let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
    let result = withUnixAddress(name) { Glibc.connect(descriptor, $0, $1) }
    guard result == 0 else { throw FileFailure(path: "abstract socket", code: errno) }
    return descriptor
  }
}
