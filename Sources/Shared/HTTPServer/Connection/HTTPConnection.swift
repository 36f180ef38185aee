import Core
import Logging
import NIOCore
import NIOHTTP1

/// A connection that the HTTP server has accepted, which one task serves from start to end.
struct HTTPConnection: Sendable {
  let channel: any Channel
  private let handler: NIOLoopBound<HTTPConnectionHandler>

  /// Call this on the channel's event loop.
  init(channel: any Channel, handler: HTTPConnectionHandler) {
    self.channel = channel
    self.handler = NIOLoopBound(handler, eventLoop: channel.eventLoop)
  }

  /// Responds to requests until the connection closes. The task must run on the event loop.
  func run(_ respond: HTTPServer.Responder, _ logger: Logger) async {
    let progress = handler.value.progress
    await withTaskCancellationHandler {
      let handler = handler.value
      // Safe: the handler uses the task only on the event loop, and only within this scope.
      await withUnsafeCurrentTask { task in
        handler.task = task
        await ProgressTracker.$current.withValue(progress) { await serve(handler, respond, logger) }
        handler.task = nil
      }
    } onCancel: {
      // A responder that is out of time still sends its error.
      if progress?.isExpired != true { channel.close(promise: nil) }
    }
  }

  private func serve(
    _ handler: HTTPConnectionHandler, _ respond: HTTPServer.Responder, _ logger: Logger
  ) async {
    while let head = await handler.nextRequest() {
      do {
        try await respond(HTTPExchange(request: head, connection: handler))
        if handler.state.isResponding { throw HTTPServerError.lengthMismatch }
      } catch {
        abort(handler, after: error, logger)
      }
    }
    // The server keeps running until the last response has been flushed.
    try? await channel.closeFuture.get()
  }

  private func abort(_ handler: HTTPConnectionHandler, after error: any Error, _ logger: Logger) {
    let wasClosed = handler.state.isClosed
    // Closing lets the client see that the response is incomplete.
    handler.close()
    switch error {
    case HTTPServerError.closed, HTTPServerError.incompleteBody, HTTPServerError.malformed,
      HTTPServerError.timedOut:
      logger.debug("connection ended early", error: error)
    default: logger.log(level: wasClosed ? .debug : .error, "response aborted", error: error)
    }
  }
}
