import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import ResumableStreams

/// Sends server-sent events to clients: directly, or also into a buffer from which a client that
/// reconnects with `Last-Event-ID` can resume.
final class EventStreamer: Sendable {
  /// `x-accel-buffering` stops nginx from buffering the events.
  private static let defaultHeaders: HeaderList = [
    ("content-type", "text/event-stream; charset=utf-8"), ("cache-control", "no-cache"),
    ("x-accel-buffering", "no"),
  ]

  private let streams: ResumableStreams
  /// Runs the tasks that produce resumable responses.
  private let generations: GenerationRunner
  /// Limits how many of those continue after their client disconnects.
  private let unattended: UnattendedStreams
  private let bufferLimits: BufferLimits
  /// How long a stream may be idle before the client gets a keep-alive.
  private let keepAliveInterval: Duration
  private let metrics: GatewayMetrics

  init(
    _ options: GatewayOptions, streams: ResumableStreams, generations: GenerationRunner,
    unattended: UnattendedStreams, metrics: GatewayMetrics
  ) {
    self.streams = streams
    self.generations = generations
    self.unattended = unattended
    self.metrics = metrics
    bufferLimits = options.store.buffer
    keepAliveInterval = options.keepAliveInterval
  }

  /// A response with the events of `source`. It is resumable if the endpoint supports that and the
  /// client has not sent `Cortex-Resumable: false`.
  func response(
    from source: some EventSource, status: Int = 200, headers: HeaderList? = nil,
    context: RequestContext
  ) -> Response {
    let optsOut = context.headers.first(name: "cortex-resumable")?.lowercased() == "false"
    return response(status: status, headers: headers ?? Self.defaultHeaders, context) { [self] in
      startKeepAlive(context)
      if context.endpoint.isResumable, !optsOut {
        try await sendResumable(source, context)
      } else {
        try await sendDirectly(source, context)
      }
    }
  }

  /// A response with the events that follow the one with the given ID.
  func resumedResponse(after id: String, context: RequestContext) -> Response {
    response(status: 200, headers: Self.defaultHeaders, context) { [self] in
      try await replay(after: id, feed: nil, context)
    }
  }

  private func response(
    status: Int, headers: HeaderList, _ context: RequestContext,
    write: @escaping () async throws -> Void
  ) -> Response {
    let body = Response.Body.stream(length: nil) { [metrics] in
      metrics.streamBegan()
      defer { metrics.streamEnded() }
      try await write()
      try await context.exchange.finish()
    }
    return Response(status: status, headers: headers, body: body)
  }

  /// Every write to the stream must consist of whole events, so that no keep-alive lands inside one.
  private func startKeepAlive(_ context: RequestContext) {
    var bytes = ServerSentEventEncoder.comment("keep-alive")
    // Only an event resets Codex's idle timer. OpenAI's SDKs would pass it on to their caller.
    let isCodex = ["originator", "user-agent"].contains {
      context.headers.first(name: $0)?.lowercased().hasPrefix("codex") == true
    }
    if isCodex, context.endpoint == .responses {
      ServerSentEventEncoder.append(
        name: "keepalive", data: #"{"type":"keepalive"}"#.utf8, to: &bytes)
    }
    context.exchange.keepAlive(with: ByteBuffer(bytes: bytes), every: TimeAmount(keepAliveInterval))
  }

  /// Runs the source in the request's task, so it ends when the client disconnects.
  private func sendDirectly(_ source: some EventSource, _ context: RequestContext) async throws {
    func record(_ failure: APIError) {
      context.log.failure = failure.logLabel
      context.usage.update { $0.recordFailure(failure) }
    }
    do {
      let sink = ConnectionSink(exchange: context.exchange)
      guard let failure = try await context.usage.meter(source, to: sink) else { return }
      metrics.streamFailed(StreamFailureCause(failure))
      record(failure)
    } catch {
      metrics.streamFailed(StreamFailureCause(error))
      if let failure = error as? APIError { record(failure) }
      throw error
    }
  }

  /// Runs the source in a task of its own, which continues if the client disconnects.
  private func sendResumable(_ source: some EventSource, _ context: RequestContext) async throws {
    let feed = LiveFeed()
    let owner = context.caller.budgetKey
    let usage = context.usage
    let generation = Generation(
      source, writer: streams.begin(owner: owner), feed: feed, limits: bufferLimits,
      context: context)
    let hasStarted = generations.start(on: context.exchange.channel.eventLoop) { [self] in
      let cause = await generation.run()
      if feed.wasUnattended { unattended.release(owner) }
      if let cause { metrics.streamFailed(cause) }
      await usage.close()
    }
    guard hasStarted else { throw APIError.stopping }
    usage.detach()
    defer { feed.disconnect { unattended.acquire(owner) } }
    switch try await feed.waitForOutcome() {
    case .complete: break
    case .behind(let id): try await replay(after: id, feed: feed, context)
    case .failed(let error):
      if context.exchange.isResponseUnsent { throw error }
      // A keep-alive has sent the head, so the error can no longer become the status.
      try await sendErrorEvent(error, context)
    }
  }

  /// Sends the buffered events after `id`, and then new ones until the stream ends.
  ///
  /// - Parameter feed: The feed of a client that fell behind; `nil` for a client that reconnected.
  private func replay(after id: String, feed: LiveFeed?, _ context: RequestContext) async throws {
    var events: ResumedEvents.Iterator
    do throws(ResumeError) {
      events = try await streams.events(after: id, owner: context.caller.budgetKey)
        .makeAsyncIterator()
    } catch {
      let failure = try Self.apiError(for: error)
      if context.exchange.isResponseUnsent { throw failure }
      return try await sendErrorEvent(failure, context)
    }
    startKeepAlive(context)
    if feed == nil {
      try await context.exchange.write(ByteBuffer(bytes: ServerSentEventEncoder.comment("resumed")))
    }
    do throws(ResumeError) {
      while let event = try await events.next(isolation: nil) {
        var bytes: [UInt8] = []
        ResumableEvent.append(event.id, event.payload, to: &bytes)
        do { try await context.exchange.write(ByteBuffer(bytes: bytes)) } catch { throw .cancelled }
        feed?.didReplay(byteCount: event.payload.count)
      }
    } catch {
      // The generating process may have died. Tell the client, because reconnecting will not help.
      try await sendErrorEvent(try Self.apiError(for: error), context)
    }
  }

  private func sendErrorEvent(_ error: APIError, _ context: RequestContext) async throws {
    context.log.failure = error.logLabel
    var bytes: [UInt8] = []
    ServerSentEventEncoder.append(
      name: context.endpoint == .chat ? "" : "error",
      data: context.endpoint == .messages ? MessagesError(error).encoded() : error.error.encoded,
      to: &bytes)
    try await context.exchange.write(ByteBuffer(bytes: bytes))
  }

  private static func apiError(for error: ResumeError) throws(CancellationError) -> APIError {
    switch error {
    case .invalidID: .invalidRequest("Last-Event-ID is not an event ID from this server.")
    case .wrongOwner: .forbidden("The stream belongs to another user.")
    case .gone: .gone("The stream has expired, or the events after this one were evicted.")
    case .unavailable: .unavailable("The stream buffer is unavailable: try again.")
    case .unreadable: .gone("The stream can no longer be read.")
    case .cancelled: throw CancellationError()
    }
  }
}
