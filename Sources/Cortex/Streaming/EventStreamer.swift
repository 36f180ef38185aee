package import Accounting
import Core
import HTTPServer
package import LLMProtocols
import Metrics
import NIOCore
import NIOHTTP1
package import ResumableStreams

/// Sends server-sent events to clients: directly, or also into a buffer from which a client that
/// reconnects with `Last-Event-ID` can resume.
package final class EventStreamer: Sendable {
  private let streams: ResumableStreams
  /// Runs the tasks that produce resumable responses.
  private let generations: GenerationRunner
  /// Limits how many of those continue after their client disconnects.
  private let unattended: UnattendedStreams
  private let bufferLimits: BufferLimits
  /// How long a stream may be idle before the client gets a keep-alive.
  package let keepAliveInterval: Duration
  private let failures = Dictionary(
    uniqueKeysWithValues: StreamFailureCause.allCases.map { cause in
      (
        cause,
        Counter(label: "cortex_broken_streams_total", dimensions: [("cause", cause.rawValue)])
      )
    })

  package init(
    streams: ResumableStreams, generations: GenerationRunner, unattended: UnattendedStreams,
    bufferLimits: BufferLimits, keepAliveInterval: Duration
  ) {
    self.streams = streams
    self.generations = generations
    self.unattended = unattended
    self.bufferLimits = bufferLimits
    self.keepAliveInterval = keepAliveInterval
  }

  /// Sends the events of `source` in the current task, so they end when the client disconnects.
  ///
  /// - Returns: The failure that the client was told about, or `nil` if the response is complete.
  /// - Throws: `APIError` if the response failed before anything was sent, and another error if the
  ///   client has disconnected.
  package func send(
    _ source: any EventSource, to client: StreamClient, charging usage: UsageTracker?
  ) async throws -> APIError? {
    client.startKeepAlive(every: keepAliveInterval)
    do {
      let failure = try await source.run(
        to: ConnectionSink(exchange: client.exchange), charging: usage)
      if let failure { failures[StreamFailureCause(failure)]?.increment() }
      return failure
    } catch {
      failures[StreamFailureCause(error)]?.increment()
      throw error
    }
  }

  /// Like ``send(_:to:charging:)``, but the events get IDs and are buffered. The source runs in a
  /// task of its own, which continues if the client disconnects, and closes `usage`.
  package func sendResumable(
    _ source: any EventSource, to client: StreamClient, charging usage: UsageTracker?
  ) async throws -> APIError? {
    client.startKeepAlive(every: keepAliveInterval)
    // What a slow or dead connection has yet to deliver must still be in the stream's buffer.
    client.exchange.channel.limitUnsentBytes(to: 64 << 10)
    let owner = client.owner
    let feed = LiveFeed { [unattended] in unattended.acquire(owner) }
    let generation = Generation(
      source, writer: streams.begin(owner: owner), feed: feed, limits: bufferLimits,
      exchange: client.exchange, usage: usage)
    let hasStarted = generations.start(on: client.exchange.channel.eventLoop) { [self] in
      let cause = await generation.run()
      if feed.wasUnattended { unattended.release(owner) }
      if let cause { failures[cause]?.increment() }
      await usage?.close()
    }
    guard hasStarted else { throw APIError.stopping }
    usage?.detach()
    defer { feed.disconnect() }
    while true {
      switch try await feed.nextStatus() {
      case .complete: return nil
      case .failed(let error): return try await client.report(error)
      case .behind:
        // An empty write only waits until the connection is writable.
        try await client.exchange.write(ByteBuffer())
        feed.catchUp()
      }
    }
  }

  /// Sends the events that follow the one with the given ID, until their stream ends. It returns
  /// and throws as ``send(_:to:charging:)`` does.
  package func resume(after id: String, to client: StreamClient) async throws -> APIError? {
    do {
      var events = try await streams.events(after: id, owner: client.owner).makeAsyncIterator()
      client.startKeepAlive(every: keepAliveInterval)
      try await client.exchange.write(ByteBuffer(bytes: ServerSentEventEncoder.comment("resumed")))
      while let event = try await events.next(isolation: nil) {
        var bytes: [UInt8] = []
        ResumableEvent.append(event.id, event.payload, to: &bytes)
        try await client.exchange.write(ByteBuffer(bytes: bytes))
      }
      return nil
    } catch let error as ResumeError {
      // The generating process may have died. Tell the client, because reconnecting will not help.
      return try await client.report(Self.apiError(for: error))
    }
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
