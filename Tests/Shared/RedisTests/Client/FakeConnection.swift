import NIOCore
import NIOEmbedded
import Testing

@testable import Redis

/// A client connection without a socket, on a manual clock.
final class FakeConnection: Sendable {
  let channel = NIOAsyncTestingChannel()
  let dispatcher: CommandDispatcher
  let ready: EventLoopFuture<RedisSession>

  init(_ change: (inout RedisConfiguration) -> Void = { _ in }) async throws {
    var configuration = RedisConfiguration(address: RedisAddress(host: "fake", port: 1))
    change(&configuration)
    let loop = channel.testingEventLoop
    let dispatcher = CommandDispatcher(configuration: configuration, eventLoop: loop)
    let promise = loop.makePromise(of: RedisSession.self)
    self.dispatcher = dispatcher
    ready = promise.futureResult
    let deadline = loop.now + TimeAmount(configuration.connectTimeout)
    let frozen = configuration
    try await loop.executeInContext { [channel] in
      try channel.pipeline.syncOperations.addHandler(
        RedisChannelHandler(
          configuration: frozen, dispatcher: dispatcher, ready: promise, deadline: deadline))
    }
    try await channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).get()
  }

  /// A connection that the server has accepted.
  static func connected(
    _ change: (inout RedisConfiguration) -> Void = { _ in }
  ) async throws -> FakeConnection {
    let connection = try await FakeConnection(change)
    #expect(try await connection.nextWrite().hasPrefix("*4\r\n$5\r\nHELLO\r\n"))
    try await connection.reply("%0\r\n")
    _ = try await connection.ready.get()
    return connection
  }

  /// Starts a command, and returns once the event loop has tried to send it.
  func start(
    _ command: RESPCommand, timeout: TimeAmount = .seconds(5),
    in group: inout ThrowingTaskGroup<Void, any Error>,
    _ completion: @escaping @Sendable (PendingCommand.Reply) -> Void
  ) async {
    let before = dispatcher.pendingCount
    let deadline = channel.testingEventLoop.now + timeout
    group.addTask { [dispatcher] in
      completion(await dispatcher.perform(command, deadline: deadline))
    }
    while dispatcher.pendingCount == before { await Task.yield() }
    // The command is counted before the wakeup is scheduled, so run until that has happened.
    repeat { await runPendingTasks() } while dispatcher.isWakeupPending
  }

  /// Runs the event loop's pending tasks.
  func runPendingTasks() async {
    await channel.testingEventLoop.run()
  }

  func nextWrite() async throws -> String {
    String(buffer: try await channel.waitForOutboundWrite(as: ByteBuffer.self))
  }

  func writtenSoFar() async throws -> String {
    var text = ""
    while let bytes = try await channel.readOutbound(as: ByteBuffer.self) {
      text += String(buffer: bytes)
    }
    return text
  }

  func reply(_ text: String) async throws {
    try await channel.writeInbound(ByteBuffer(string: text))
  }

  func advance(_ time: TimeAmount) async {
    await channel.testingEventLoop.advanceTime(by: time)
  }

  /// Simulates a change of the socket's writability.
  func setWritable(_ isWritable: Bool) async throws {
    try await channel.testingEventLoop.executeInContext { [channel] in
      channel.isWritable = isWritable
      channel.pipeline.fireChannelWritabilityChanged()
    }
  }

  /// Puts a handler between the client's and the socket.
  func addFirst(_ makeHandler: @escaping @Sendable () -> any ChannelHandler) async throws {
    try await channel.testingEventLoop.executeInContext { [channel] in
      try channel.pipeline.syncOperations.addHandler(makeHandler(), position: .first)
    }
  }
}

/// Fires a writability change during a flush.
final class WritabilityEcho: ChannelOutboundHandler {
  typealias OutboundIn = ByteBuffer

  func flush(context: ChannelHandlerContext) {
    context.flush()
    context.fireChannelWritabilityChanged()
  }
}

/// Closes the channel during a flush.
final class CloseOnFlush: ChannelOutboundHandler {
  typealias OutboundIn = ByteBuffer

  func flush(context: ChannelHandlerContext) {
    context.close(promise: nil)
  }
}
