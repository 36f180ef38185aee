import LLMProtocols
import ResumableStreams

/// A streamed response that keeps being generated while its client may still reconnect.
struct Generation<Source: EventSource>: Sendable {
  let source: Source
  let writer: StreamWriter
  let feed: LiveFeed
  let usage: UsageTracker
  /// How long to continue without any reader.
  let resumeTimeout: Duration
  /// How many bytes a reader may lag behind; fewer if the buffer has less space.
  let maximumLag: Int

  private enum Event {
    case finished(failure: APIError?)
    case abandoned
  }

  /// Runs until the response ends, no client can resume it any more, or the task is cancelled.
  ///
  /// - Returns: Why the response is incomplete, or `nil` if it is complete.
  func run() async -> StreamFailureCause? {
    await withTaskGroup(of: Event.self) { group in
      group.addTask { .finished(failure: await relay()) }
      group.addTask {
        await waitForResumeTimeout()
        return .abandoned
      }
      group.addTask {
        await feed.waitUntilAbandoned()
        return .abandoned
      }
      defer { group.cancelAll() }
      var isAbandoned = false
      for await event in group {
        if case .finished(let failure) = event {
          guard let failure else { break }
          usage.update { $0.recordFailure(failure) }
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
      let sink = BufferSink(writer: writer, feed: feed, maximumLag: maximumLag)
      let failure = try await usage.meter(source, to: sink)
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
    while !Task.isCancelled {
      let idle = min(feed.timeSinceDisconnect ?? .zero, writer.timeSinceReader)
      if idle >= resumeTimeout { return }
      // Heartbeats of readers on other replicas arrive late, so polling faster gains nothing.
      try? await Task.sleep(for: max(resumeTimeout - idle, .milliseconds(100)))
    }
  }
}
