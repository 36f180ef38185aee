import Core
package import NIOCore

/// Opens a `CONNECT` tunnel through a proxy (RFC 9110, section 9.3.6).
///
/// Add it ahead of TLS in the pipeline. It delays `channelActive` until the tunnel is open and then
/// removes itself. On failure it fires an ``HTTPProxyError`` and closes the channel.
///
/// `NIOHTTP1ProxyConnectHandler` of swift-nio-extras does not fit: it needs three HTTP handlers in
/// front of TLS that must be removed again, and it does not report the proxy's status.
package final class HTTPProxyTunnel: ChannelInboundHandler, RemovableChannelHandler {
  package typealias InboundIn = ByteBuffer
  package typealias InboundOut = ByteBuffer
  package typealias OutboundOut = ByteBuffer

  private enum Phase {
    case waiting
    case open
    case failed
  }

  /// The maximum size of a response head, including informational ones.
  private static let maximumHeadBytes = 16 << 10

  private let proxy: HTTPProxy
  /// `host:port` of the server.
  private let target: String
  private let deadline: NIODeadline
  private var phase = Phase.waiting
  private var received = ByteBuffer()
  /// The number of bytes of `received` that have been searched for the end of the head.
  private var scanned = 0
  private var isLineEmpty = true
  private var timer: Scheduled<Void>?

  /// - Parameters:
  ///   - proxy: The proxy that the channel is connected to.
  ///   - host: The server's IP address, or its DNS name, which the proxy resolves.
  ///   - port: The server's port.
  ///   - deadline: When the tunnel must be open.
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
      // Skip informational responses. 101 would be an upgrade that was not requested.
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

  /// Returns the length of the head if it is complete. Each byte is scanned only once.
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

  /// Returns the code of a status line such as `HTTP/1.1 200 Connection established`.
  private static func status(_ head: String) -> Int? {
    let line = head.utf8.prefix { $0 != 0x0d && $0 != 0x0a }
    let words = line.split(separator: UInt8(ascii: " "), maxSplits: 2)
    guard words.count >= 2, words[0].starts(with: "HTTP/1.".utf8), words[0].count == 8,
      words[1].count == 3, let status = Int(Substring(words[1])), status >= 100
    else { return nil }
    return status
  }

  /// Everything after the head belongs to the tunnel, whatever the response's headers say.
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
