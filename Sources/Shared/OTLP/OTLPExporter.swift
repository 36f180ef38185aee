import Core
package import CoreMetrics
package import Logging
import ServiceLifecycle

/// Exports spans to a collector using OTLP/HTTP with JSON encoding.
///
/// It never blocks the service: spans wait in a bounded queue and are dropped when that is full.
/// The HTTP client is created with the first span. The metrics are `otlp_spans_exported_total` and
/// `otlp_spans_dropped_total{reason}`.
package final class OTLPExporter: Service, CustomStringConvertible {
  let configuration: OTLPConfiguration
  let queue: SpanQueue
  private let exported: Counter
  private let rejected: Counter
  private let unreachable: Counter
  private let logger: Logger

  package init(
    _ configuration: OTLPConfiguration, metrics: any MetricsFactory = MetricsSystem.factory,
    logger: Logger
  ) {
    self.configuration = configuration
    self.logger = logger
    func dropped(_ reason: String) -> Counter {
      Counter(
        label: "otlp_spans_dropped_total", dimensions: [("reason", reason)], factory: metrics)
    }
    let full = dropped("queue_full")
    rejected = dropped("rejected")
    unreachable = dropped("unreachable")
    exported = Counter(label: "otlp_spans_exported_total", factory: metrics)
    queue = SpanQueue(
      capacity: configuration.queueCapacity, batchSize: configuration.batchSize,
      onDrop: { full.increment() })
  }

  package var description: String { "trace exporter" }

  /// Exports until graceful shutdown, then sends what is left within the flush timeout.
  package func run() async throws {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { await self.exportUntilShutdown() }
      group.addTask { [timeout = configuration.flushTimeout] in
        // Cancellation skips the flush.
        guard (try? await gracefulShutdown()) != nil else { return }
        try? await Task.sleep(for: timeout)
      }
      await group.next()
      group.cancelAll()
    }
    unreachable.increment(by: queue.drain())
  }

  private func exportUntilShutdown() async {
    // A graceful shutdown ends the loop but not a request in flight.
    await withGracefulShutdownHandler {
      while !Task.isCancelled, !Task.isShuttingDownGracefully {
        try? await queue.becameNonEmpty.wait()
        if !queue.isEmpty { await exportBatches() }
      }
      // Spans may have arrived before the loop started or after its last check.
      if !queue.isEmpty { await exportBatches() }
    } onGracefulShutdown: { [queue] in
      queue.becameNonEmpty.signal()
      queue.batchReady.signal()
    }
  }

  /// Runs from the first span until shutdown.
  private func exportBatches() async {
    let delivery = OTLPDelivery(configuration, logger: logger)
    while !Task.isCancelled, !Task.isShuttingDownGracefully {
      if queue.isEmpty { try? await queue.becameNonEmpty.wait() }
      if queue.isEmpty { continue }
      await waitForBatch()
      let spans = queue.take()
      if !spans.isEmpty { await export(spans, delivery) }
    }
    if !Task.isCancelled { await flush(delivery) }
    delivery.shutdown()
  }

  /// Waits until a batch is full or the batch delay has passed.
  private func waitForBatch() async {
    if Task.isShuttingDownGracefully || queue.hasFullBatch { return }
    try? await withDeadline(.now + configuration.batchDelay) { [queue] in
      try await queue.batchReady.wait()
    }
  }

  private func flush(_ delivery: OTLPDelivery) async {
    let end = ContinuousClock.now + configuration.flushTimeout
    while ContinuousClock.now < end, !Task.isCancelled {
      let spans = queue.take()
      if spans.isEmpty { return }
      await export(spans, delivery, until: end)
    }
  }

  private func export(
    _ spans: [SpanRecord], _ delivery: OTLPDelivery, until end: ContinuousClock.Instant? = nil
  ) async {
    let body = OTLPEncoder.encode(spans, resource: configuration.resource)
    switch await delivery.send(body, until: end) {
    case .accepted: exported.increment(by: spans.count)
    case .rejected: rejected.increment(by: spans.count)
    case .unreachable: unreachable.increment(by: spans.count)
    }
  }
}
