import JSON
import NIOHTTP1
package import Core
package import Logging

/// Sends Events about Pods to the API server, sequentially and with a rate limit.
///
/// Delivery is best effort. Namespaces take turns, and Events are dropped if the API server is
/// unavailable or their namespace's queue is full.
package struct PodEventRecorder: Sendable {
  private let client: KubernetesClient
  private let controller: String
  private let instance: String
  private let time: any TimeSource
  private let logger: Logger
  private let queue = Observed(FairQueue<PodEvent>(limitPerKey: 1000))

  /// The rate limit allows a burst of this size, then one Event per `interval`.
  private static let burst = 50
  private let interval: Duration

  private var eventTime: String { KubernetesLease.microTime(time.unixMilliseconds) }

  /// - Parameters:
  ///   - controller: The reporting controller's name, such as `example.com/controller`.
  ///   - instance: The name of this replica.
  ///   - interval: The time between two Events after a burst.
  package init(
    _ client: KubernetesClient, controller: String, instance: String,
    interval: Duration = .milliseconds(100), time: any TimeSource, logger: Logger
  ) {
    self.interval = interval
    self.client = client
    self.controller = controller
    self.instance = instance.isEmpty ? "unknown" : String(instance.prefix(128))
    self.time = time
    self.logger = logger
  }

  /// Queues an Event without waiting.
  ///
  /// - Returns: False if it was dropped.
  @discardableResult
  package func report(_ event: PodEvent) -> Bool {
    queue.update { $0.append(event, for: event.pod.namespace) }
  }

  /// Sends queued Events until the task is cancelled. Call it once.
  ///
  /// - Throws: `CancellationError`, which is the only way it ends.
  package func run() async throws {
    var deduplicator = EventDeduplicator()
    // The rate limiter's scheduled time for the previous Event.
    var sendTime = Duration.zero
    while true {
      try await queue.first { $0.isEmpty ? nil : () }
      guard let event = queue.update({ $0.popFirst()?.element }) else { continue }
      let now = time.now
      let action = deduplicator.record(event, now: now, suffix: .random(in: 0 ... .max))
      if action == .suppress { continue }
      sendTime = max(sendTime + interval, now - interval * Self.burst)
      if sendTime > now { try await time.sleep(until: sendTime) }
      await send(event, action)
    }
  }

  private func send(_ event: PodEvent, _ action: EventDeduplicator.Action) async {
    let namespace = PercentEncoding.encode(event.pod.namespace)
    let path = "/apis/events.k8s.io/v1/namespaces/\(namespace)/events"
    do throws(KubernetesError) {
      switch action {
      case .create(let name):
        let body = object(for: event, name: name).encoded
        _ = try await client.perform(
          .init(method: .POST, target: path, body: body, timeout: .seconds(10)))
      case .update(let name, let count):
        let patch: JSONValue = [
          "series": ["count": .number(String(count)), "lastObservedTime": .string(eventTime)]
        ]
        _ = try await client.perform(
          .init(
            method: .PATCH, target: "\(path)/\(PercentEncoding.encode(name))", body: patch.encoded,
            contentType: "application/merge-patch+json", timeout: .seconds(10)))
      case .suppress: break
      }
    } catch {
      logger.info(
        "event could not be reported",
        metadata: ["event": "\(event.reason)", "reason": "\(error)"])
    }
  }

  private func object(for event: PodEvent, name: String) -> JSONValue {
    let pod = event.pod
    return [
      "apiVersion": "events.k8s.io/v1", "kind": "Event",
      "metadata": ["name": .string(name), "namespace": .string(pod.namespace)],
      "eventTime": .string(eventTime),
      "reportingController": .string(controller),
      "reportingInstance": .string(instance),
      "action": .string(event.action),
      "reason": .string(event.reason),
      "type": .string(event.severity.rawValue),
      "note": .string(event.note.truncated(toBytes: 1024)),
      "regarding": [
        "apiVersion": .string(event.kind.apiVersion), "kind": .string(event.kind.rawValue),
        "namespace": .string(pod.namespace), "name": .string(pod.name), "uid": .string(pod.uid),
      ],
    ]
  }
}
