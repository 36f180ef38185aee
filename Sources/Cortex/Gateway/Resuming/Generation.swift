import LLMProtocols
import ResumableStreams

/// An answer that goes on whether or not its client is there, as long as one may come back.
struct Generation<Source: AnswerSource>: Sendable {
  let source: Source
  let writer: StreamWriter
  let feed: LiveFeed
  /// How long it goes on without a listener.
  let patience: Duration
  /// By how much a listener may lag behind, in bytes; less if the buffer has no room for so much.
  let mostLag: Int
  let tell: FirstPart?
  /// Counts what the answer has cost.
  let settle: @Sendable (UsageMeter.Reading) async -> Void

  /// What came of it.
  struct Result: Sendable {
    let spent: UsageMeter.Reading
    let firstPart: ContinuousClock.Instant?
    /// `stopping` if nobody came back for it, or the process ends.
    let failure: APIError?
    /// Nobody came back for it.
    var isForsaken = false
    /// What it has cost is counted.
    var isSettled = false
  }

  /// Returns when the answer is over, or has been waiting for a listener for too long, or the task is
  /// cancelled.
  func run() async -> Result {
    await withTaskGroup(of: Result?.self) { group in
      group.addTask { await relay() }
      group.addTask {
        await watch()
        return nil
      }
      group.addTask {
        await feed.untilForsaken()
        return nil
      }
      defer { group.cancelAll() }
      var result: Result?
      var isForsaken = false
      for await next in group {
        if let next {
          result = next
          break
        }
        // Nobody comes any more: the relay ends, with what it has got so far.
        isForsaken = !Task.isCancelled
        // Before the provider is left: nobody is to resume a stream that cannot go on.
        if isForsaken { writer.abandon() }
        group.cancelAll()
      }
      result?.isForsaken = isForsaken
      return result ?? Result(spent: source.spent, firstPart: nil, failure: .stopping)
    }
  }

  private func relay() async -> Result {
    var source = source
    var sink = TimedSink(BufferSink(writer: writer, feed: feed, mostLag: mostLag), tell: tell)
    var failure: APIError?
    var isSettled = false
    do {
      failure = try await source.run(to: &sink) { spent in
        await settle(spent)
        isSettled = true
      }
      writer.finish()
      // The client has all events by now; only the end of its answer waits.
      await writer.untilStored(within: .milliseconds(500))
      feed.finish()
    } catch {
      writer.abandon()
      let error = error as? APIError ?? .stopping
      failure = error
      feed.fail(error)
    }
    return Result(
      spent: source.spent, firstPart: sink.firstPart, failure: failure, isSettled: isSettled)
  }

  /// Returns when nobody has been listening for long enough.
  private func watch() async {
    while !Task.isCancelled {
      let idle = min(feed.timeWithoutListener ?? .zero, writer.timeSinceReader)
      if idle >= patience { return }
      // A sign of a reader elsewhere may come late: no need to look more often.
      try? await Task.sleep(for: max(patience - idle, .milliseconds(100)))
    }
  }
}
