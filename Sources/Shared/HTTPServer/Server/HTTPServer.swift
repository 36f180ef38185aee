import Core
import Glibc
package import Logging
package import NIOCore
package import NIOHTTP1
import NIOPosix
import ServiceLifecycle

/// An HTTP/1.1 server that streams request and response bodies with backpressure.
///
/// Each connection has one task, which runs on the connection's event loop and handles its requests
/// in order. A responder must therefore never block.
///
/// HummingbirdCore was measured at 30 µs of CPU per constant response
/// (two cores, 1 KiB, 32 connections, tasks on the event loop). That is the entire budget for
/// reading a stored value. It also gives handlers no control over `Expect` and has no timeout for
/// stalled clients.
package struct HTTPServer: Service {
  /// Responds to one request. It need not read the body. Throwing closes the connection.
  package typealias Responder = @Sendable (HTTPExchange) async throws -> Void

  /// Makes the TLS handler of one connection.
  package typealias TLSHandlerFactory = @Sendable () -> any ChannelHandler

  private let descriptor: Int32
  private let limits: HTTPServerLimits
  private let tls: TLSHandlerFactory?
  private let group: any EventLoopGroup
  private let executors: EventLoopTaskExecutors
  private let connections: ConnectionRegistry
  private let logger: Logger
  private let onConnections: @Sendable (Int) -> Void
  private let onRefusal: @Sendable (HTTPResponseStatus) -> Void
  private let respond: Responder

  /// - Parameters:
  ///   - descriptor: A listening socket. The server owns it, and closes it only if it runs.
  ///   - limits: The limits for clients.
  ///   - tls: Terminates TLS on each connection; `nil` serves plain HTTP.
  ///   - eventLoopGroup: Runs the connections and their tasks.
  ///   - logger: Receives responder failures at error level and connection failures at debug level.
  ///   - onConnections: Called with 1 when a connection opens and with -1 when it closes.
  ///   - onRefusal: Called for each error response that the server sends without calling `respond`.
  ///   - respond: Handles each valid request.
  package init(
    descriptor: Int32, limits: HTTPServerLimits = HTTPServerLimits(), tls: TLSHandlerFactory? = nil,
    eventLoopGroup: any EventLoopGroup, logger: Logger,
    onConnections: @escaping @Sendable (Int) -> Void = { _ in },
    onRefusal: @escaping @Sendable (HTTPResponseStatus) -> Void = { _ in },
    respond: @escaping Responder
  ) {
    self.descriptor = descriptor
    self.limits = limits
    self.tls = tls
    group = eventLoopGroup
    executors = EventLoopTaskExecutors(eventLoopGroup)
    connections = ConnectionRegistry(limits)
    self.logger = logger
    self.onConnections = onConnections
    self.onRefusal = onRefusal
    self.respond = respond
  }

  /// Serves until graceful shutdown, which lets responses in flight finish, or until cancellation,
  /// which aborts them. Call it only once.
  ///
  /// - Throws: NIO's error if the socket cannot accept connections, or `CancellationError`.
  package func run() async throws {
    // However accepting ends, no connection may stay open.
    defer {
      connections.stop()
      // The last accepted connection may never have been given a task.
      connections.closeAll()
    }
    let server = try await ServerBootstrap(group: group)
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelOption(
        .recvAllocator,
        value: AdaptiveRecvByteBufferAllocator(
          minimum: 1024, initial: 2048, maximum: HTTPServerLimits.readBytes)
      )
      .childChannelOption(
        .writeBufferWaterMark,
        value: .init(low: limits.bufferedBytes / 4, high: limits.bufferedBytes)
      )
      .bind(descriptor) { channel in
        channel.eventLoop.makeCompletedFuture { try configure(channel) }
      }
    // NIO has just set a short backlog, which a burst of connections would overflow.
    listen(descriptor, 4096)
    try await withTaskCancellationOrGracefulShutdownHandler {
      try await server.executeThenClose { inbound in try await accept(inbound) }
    } onCancelOrGracefulShutdown: { [connections] in
      server.channel.close(promise: nil)
      connections.stop()
    }
  }

  /// Registers the connection before it has a task, because during shutdown it may never get one.
  private func configure(_ channel: any Channel) throws -> HTTPConnection {
    guard let registryEntry = connections.add(channel) else {
      channel.close(promise: nil)
      throw ChannelError.ioOnClosedChannel
    }
    onConnections(1)
    channel.closeFuture.whenComplete { [connections, onConnections] _ in
      connections.remove(channel)
      onConnections(-1)
    }
    var decoding = NIOHTTPDecoderLimitConfiguration()
    decoding.maxHeaderFieldSize = limits.headBytes
    decoding.maxHeaderListSize = limits.headBytes
    let meter = HTTPHeadMeter(limit: limits.headBytes + HTTPServerLimits.readBytes)
    let handler = HTTPConnectionHandler(
      channel, limits: limits, registry: connections, registryEntry: registryEntry, meter: meter,
      onRefusal: onRefusal)
    let pipeline = channel.pipeline.syncOperations
    if let tlsHandler = tls?() {
      try pipeline.addHandler(tlsHandler)
      handler.tlsContext = try pipeline.context(handler: tlsHandler)
    }
    try pipeline.addHandlers(
      HTTPHeadMeterHandler(meter, uppercasesMethods: limits.acceptsLowercaseMethods),
      ByteToMessageHandler(
        HTTPRequestDecoder(
          leftOverBytesStrategy: .forwardBytes, informationalResponseStrategy: .drop,
          limitConfiguration: decoding)), handler)
    return HTTPConnection(channel: channel, handler: handler)
  }

  private func accept(
    _ inbound: NIOAsyncChannelInboundStream<HTTPConnection>
  ) async throws {
    try await withThrowingDiscardingTaskGroup { group in
      for try await connection in inbound {
        let executor = executors[connection.channel.eventLoop]
        group.addTask(executorPreference: executor) { await connection.run(respond, logger) }
      }
    }
  }
}
