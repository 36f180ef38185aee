import Accounting
import HTTPServer
import LLMProtocols
import NIOCore
import ResumableStreams

/// A streamed response that keeps being generated while its client may still reconnect. It runs on
/// the event loop of that client's connection.
final class Generation: Sendable {
  private let source: NIOLoopBound<any EventSource>
  private let client: NIOLoopBound<HTTPExchange>
  private let writer: StreamWriter
  private let feed: LiveFeed
  private let usage: UsageTracker?
  /// How long to continue without any reader.
  private let resumeTimeout: Duration
  /// How many bytes a resumed reader may lag behind.
  private let maximumLag: Int

  init(
    _ source: any EventSource, writer: StreamWriter, feed: LiveFeed, limits: BufferLimits,
    exchange: HTTPExchange, usage: UsageTracker?
  ) {
    let eventLoop = exchange.channel.eventLoop
    self.source = NIOLoopBound(source, eventLoop: eventLoop)
    client = NIOLoopBound(exchange, eventLoop: eventLoop)
    self.writer = writer
    self.feed = feed
    self.usage = usage
    resumeTimeout = limits.timeToLive
    maximumLag = limits.streamBytes / 2
  }

  private enum Event {
    case finished(failure: APIError?)
    case abandoned
  }

  /// Runs until the response ends, no client can resume it any more, or the task is cancelled.
  ///
  /// - Returns: Why the response is incomplete, or `nil` if it is complete.
  func run() async -> StreamFailureCause? {
    await withTaskGroup(of: Event.self) { group in
      group.addTask { .finished(failure: await self.relay()) }
      if await feed.waitForDisconnect() {
        group.addTask { [self] in
          if feed.wasUnattended { await waitForResumeTimeout() }
          return .abandoned
        }
      }
      defer { group.cancelAll() }
      var isAbandoned = false
      for await event in group {
        if case .finished(let failure) = event {
          guard let failure else { break }
          return isAbandoned ? .clientDisconnected : StreamFailureCause(failure)
        }
        isAbandoned = !Task.isCancelled
        // Before cancelling the relay, so that no client resumes a stream that cannot continue.
        if isAbandoned { writer.abandon() }
        group.cancelAll()
      }
      return nil
    }
  }

  private func relay() async -> APIError? {
    do {
      let sink = BufferSink(
        client: client.value, writer: writer, feed: feed, maximumLag: maximumLag)
      let failure = try await source.value.run(to: sink, charging: usage)
      writer.finish()
      // The client already has every event; only the end of its response waits for the store.
      await writer.waitUntilStored(within: .milliseconds(500))
      feed.finish()
      return failure
    } catch {
      writer.abandon()
      let failure = error as? APIError ?? .stopping
      feed.fail(failure)
      return failure
    }
  }

  private func waitForResumeTimeout() async {
    while !Task.isCancelled, usage?.isRevoked != true {
      let idle = min(feed.timeSinceDisconnect ?? .zero, writer.timeSinceReader)
      if idle >= resumeTimeout { return }
      // Heartbeats of readers on other replicas arrive late, so polling faster gains nothing.
      try? await Task.sleep(for: min(max(resumeTimeout - idle, .milliseconds(100)), .seconds(1)))
    }
  }
}
