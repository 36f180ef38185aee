package import Core
package import Logging

/// Sends Events about Pods to the API server, sequentially and with a rate limit.
///
/// Delivery is best effort. Events are dropped if the API server is unavailable or the queue is
/// full.
package struct PodEventRecorder: Sendable {
  private let client: KubernetesClient
  private let reporter: EventReporter
  private let time: any TimeSource
  /// Returns the current time in RFC 3339 with microseconds.
  private let logger: Logger
  private let queue: AsyncStream<PodEvent>
  private let continuation: AsyncStream<PodEvent>.Continuation

  private static let capacity = 1000
  /// The rate limit allows a burst of this size, then one Event per `interval`.
  private static let burst = 50
  private static let interval = Duration.milliseconds(100)

  /// The current time as a Kubernetes `MicroTime`, which needs exactly six fractional digits.
  private var eventTime: String {
    RFC3339Timestamp.text(unixMilliseconds: time.unixMilliseconds).dropLast() + "000Z"
  }

  package init(
    _ client: KubernetesClient, as reporter: EventReporter, time: any TimeSource, logger: Logger
  ) {
    self.client = client
    self.reporter = reporter
    self.time = time
    self.logger = logger
    (queue, continuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingOldest(Self.capacity))
  }

  /// Queues an Event without waiting.
  package func report(_ event: PodEvent) { continuation.yield(event) }

  /// Sends queued Events until the task is cancelled. Call it once.
  package func run() async throws {
    var deduplicator = EventDeduplicator()
    // The rate limiter's scheduled time for the previous Event.
    var sendTime = Duration.zero
    for await event in queue {
      let now = time.now
      let action = deduplicator.record(event, now: now, suffix: .random(in: 0 ... .max))
      if action == .suppress { continue }
      sendTime = max(sendTime + Self.interval, now - Self.interval * Self.burst)
      if sendTime > now { try await time.sleep(until: sendTime) }
      await send(event, action)
    }
    try Task.checkCancellation()
  }

  private func send(_ event: PodEvent, _ action: EventDeduplicator.Action) async {
    do throws(KubernetesError) {
      switch action {
      case .create(let name):
        try await client.create(event, name: name, by: reporter, time: eventTime)
      case .update(let name, let count):
        try await client.updateSeries(of: event, name: name, count: count, time: eventTime)
      case .suppress: break
      }
    } catch {
      logger.info(
        "event could not be reported",
        metadata: ["event": "\(event.reason)", "reason": "\(error)"])
    }
  }
}
