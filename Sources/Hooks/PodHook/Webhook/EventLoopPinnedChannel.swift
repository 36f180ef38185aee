import Core
import HummingbirdCore
import Logging
import NIOCore
import NIOExtras

/// A Hummingbird child channel that handles each connection's requests on that connection's event
/// loop.
///
/// An admission waits for a few short store replies and computes little, so switching threads would
/// cost more than the work itself. Request handlers must not block.
///
/// The pipeline is configured only once the connection's task runs. A connection that is accepted
/// during shutdown may never get a task, and an unused `NIOAsyncChannel` must not be deallocated
/// (https://github.com/apple/swift-nio/issues/2813).
struct EventLoopPinnedChannel<Base: ServerChildChannel>: ServerChildChannel {
  struct Value: ServerChildChannelValue {
    let channel: any Channel
  }

  private let base: Base
  private let executors: EventLoopTaskExecutors

  init(_ base: Base, executors: EventLoopTaskExecutors) {
    self.base = base
    self.executors = executors
  }

  func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Value> {
    channel.eventLoop.makeCompletedFuture {
      try channel.syncOptions?.setOption(.autoRead, value: false)
      try channel.pipeline.syncOperations.addHandler(EarlyCloseHandler())
      return Value(channel: channel)
    }
  }

  func handle(value: Value, logger: Logger) async {
    await withTaskExecutorPreference(executors[value.channel.eventLoop]) {
      do {
        let connection = try await configurePipeline(value.channel, logger)
        await base.handle(value: connection, logger: logger)
      } catch {
        // The client disconnected or the server shut down first.
        value.channel.close(promise: nil)
      }
    }
  }

  private func configurePipeline(_ channel: any Channel, _ logger: Logger) async throws
    -> Base.Value
  {
    try await channel.eventLoop.flatSubmit {
      do {
        let pipeline = channel.pipeline.syncOperations
        try pipeline.handler(type: EarlyCloseHandler.self).isAwaitingTask = false
        let connection = base.setup(channel: channel, logger: logger)
        return connection.flatMapThrowing { connection in
          try channel.syncOptions?.setOption(.autoRead, value: true)
          return connection
        }
      } catch {
        return channel.eventLoop.makeFailedFuture(error)
      }
    }.get()
  }
}

/// Closes a connection when the client half-closes it, or when the server stops before serving it.
private final class EarlyCloseHandler: ChannelInboundHandler {
  typealias InboundIn = NIOAny

  /// Whether the connection has no task yet, so that nothing else would close it on shutdown.
  var isAwaitingTask = true

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    switch event {
    // The API server has given up. Writing the response must fail, so that the Pod's lock is
    // released.
    case ChannelEvent.inputClosed: context.close(promise: nil)
    case is ChannelShouldQuiesceEvent where isAwaitingTask: context.close(promise: nil)
    default: context.fireUserInboundEventTriggered(event)
    }
  }
}
