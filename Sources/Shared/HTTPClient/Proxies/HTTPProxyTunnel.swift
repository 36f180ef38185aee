import Core
package import NIOCore

/// Asks a proxy for a tunnel to a server (RFC 9110, section 9.3.6) before anything else is said.
///
/// First in the pipeline of a connection to the proxy. The handlers behind it, TLS to begin with, learn
/// that the connection is active when the tunnel is there; then this one goes away. If there is none,
/// it fires an ``HTTPProxyError`` and closes.
///
/// Why not `NIOHTTP1ProxyConnectHandler` of swift-nio-extras: it needs three handlers of HTTP in front
/// of TLS that have to be taken out again, does not say what the proxy answered, and traps on parts
/// of HTTP that come when it expects none.
package final class HTTPProxyTunnel: ChannelInboundHandler, RemovableChannelHandler {
  package typealias InboundIn = ByteBuffer
  package typealias InboundOut = ByteBuffer
  package typealias OutboundOut = ByteBuffer

  private enum Phase {
    case waiting
    case open
    case failed
  }

  /// Of the answer's head, and of those before it that say nothing yet.
  private static let maximumHeadBytes = 16 << 10

  private let proxy: HTTPProxy
  /// `host:port` of the server.
  private let target: String
  private let deadline: NIODeadline
  private var phase = Phase.waiting
  private var received = ByteBuffer()
  /// How much of it was looked at, and whether that ends with an empty line so far.
  private var scanned = 0
  private var isLineEmpty = true
  private var timer: Scheduled<Void>?

  /// - Parameters:
  ///   - host: of the server: a DNS name, which the proxy looks up, or an IP address.
  ///   - deadline: when the tunnel has to be there at the latest.
  package init(_ proxy: HTTPProxy, toHost host: String, port: Int, until deadline: NIODeadline) {
    self.proxy = proxy
    target = ServerURL.authority(host: host, port: port)
    self.deadline = deadline
  }

  package func handlerRemoved(context: ChannelHandlerContext) { timer?.cancel() }

  package func channelActive(context: ChannelHandlerContext) {
    let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
    timer = context.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { [self] in
      fail(.timedOut, bound.value)
    }
    var request = ByteBuffer(string: "CONNECT \(target) HTTP/1.1\r\nHost: \(target)\r\n")
    if let authorization = proxy.authorization {
      request.writeString("Proxy-Authorization: \(authorization)\r\n")
    }
    request.writeString("\r\n")
    context.writeAndFlush(wrapOutboundOut(request), promise: nil)
  }

  package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch phase {
    case .waiting:
      var part = unwrapInboundIn(data)
      received.writeBuffer(&part)
      read(context)
    case .open: context.fireChannelRead(data)
    case .failed: break
    }
  }

  private func read(_ context: ChannelHandlerContext) {
    while phase == .waiting, let end = endOfHead() {
      guard end <= Self.maximumHeadBytes, let head = received.readString(length: end),
        let status = Self.status(head)
      else { return fail(.malformed, context) }
      switch status {
      // There is more to come; 101 would be another protocol, which nobody asked for.
      case 100..<200 where status != 101: continue
      case 200..<300: open(context)
      case 407: fail(.unauthorized, context)
      default: fail(.refused(status: status), context)
      }
    }
    if phase == .waiting, received.readableBytes > Self.maximumHeadBytes {
      fail(.malformed, context)
    }
  }

  /// Bytes up to the end of the first empty line, none of which is looked at twice.
  private func endOfHead() -> Int? {
    for byte in received.readableBytesView.dropFirst(scanned) {
      scanned += 1
      switch byte {
      case 0x0a where isLineEmpty:
        defer { scanned = 0 }
        return scanned
      case 0x0a: isLineEmpty = true
      case 0x0d: break
      default: isLineEmpty = false
      }
    }
    return nil
  }

  /// Of a status line: `HTTP/1.1 200 Connection established`.
  private static func status(_ head: String) -> Int? {
    let line = head.utf8.prefix { $0 != 0x0d && $0 != 0x0a }
    let words = line.split(separator: UInt8(ascii: " "), maxSplits: 2)
    guard words.count >= 2, words[0].starts(with: "HTTP/1.".utf8), words[0].count == 8,
      words[1].count == 3, let status = Int(Substring(words[1])), status >= 100
    else { return nil }
    return status
  }

  /// From here on the connection is one to the server, whatever fields the answer has.
  private func open(_ context: ChannelHandlerContext) {
    phase = .open
    timer?.cancel()
    context.fireChannelActive()
    if received.readableBytes > 0 {
      context.fireChannelRead(wrapInboundOut(received))
      context.fireChannelReadComplete()
    }
    received = ByteBuffer()
    context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
  }

  private func fail(_ kind: HTTPProxyError.Kind, _ context: ChannelHandlerContext) {
    guard phase == .waiting else { return }
    phase = .failed
    timer?.cancel()
    context.fireErrorCaught(
      HTTPProxyError(kind: kind, proxy: proxy.description, target: target))
    context.close(promise: nil)
  }

  package func channelInactive(context: ChannelHandlerContext) {
    fail(.closed, context)
    context.fireChannelInactive()
  }
}
