import CoreMetrics
import Metrics

/// Counts the streamed responses that are open, and those that did not complete.
package final class StreamMetrics: Sendable {
  private let open = Meter(label: "cortex_open_streams")
  private let failures = Dictionary(
    uniqueKeysWithValues: StreamFailureCause.allCases.map { cause in
      (
        cause,
        Counter(label: "cortex_broken_streams_total", dimensions: [("cause", cause.rawValue)])
      )
    })

  package init() {}

  package func streamOpened() { open.increment() }

  package func streamClosed() { open.decrement() }

  /// Counts a stream by the cause of its error, whether or not the client was told.
  package func recordFailure(_ error: any Error) {
    failures[StreamFailureCause(error)]?.increment()
  }
}
