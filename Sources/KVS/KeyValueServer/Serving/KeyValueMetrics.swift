import CoreMetrics
import HTTPServer
import Metrics
import NIOHTTP1
import ObjectStore
import Synchronization

/// The metrics of the server. All handles are created up front, so a request only increments them.
struct KeyValueMetrics: Sendable {
  private static let methods: [HTTPMethod] = [.GET, .HEAD, .POST, .PUT, .DELETE, .OPTIONS]

  /// The metrics of one HTTP method.
  private struct Series: Sendable {
    /// Indexed by the first digit of the status. Index 0 counts requests without a response.
    let requests: [Counter]
    let duration: Timer

    init(_ method: String) {
      requests = ["none", "1xx", "2xx", "3xx", "4xx", "5xx"].map { status in
        Counter(label: "kvs_requests_total", dimensions: [("method", method), ("status", status)])
      }
      duration = Timer(label: "kvs_request_duration_seconds", dimensions: [("method", method)])
    }
  }

  private let series = methods.map { Series($0.rawValue) } + [Series("other")]
  private let received = Counter(label: "kvs_received_bytes_total")
  private let sent = Counter(label: "kvs_sent_bytes_total")
  private let inFlight = Meter(label: "kvs_requests_in_flight")
  private let connections = Meter(label: "kvs_connections")
  private let storeErrors: [ObjectStoreError.Kind: Counter]

  init() {
    var storeErrors: [ObjectStoreError.Kind: Counter] = [:]
    for kind in Self.kinds {
      storeErrors[kind] = Self.storeErrors(of: kind)
    }
    self.storeErrors = storeErrors
  }

  /// The kinds that are failures of the storage backend, unlike a failed precondition, for example.
  private static let kinds: [ObjectStoreError.Kind] = [
    .full, .denied, .unavailable, .busy, .corrupt, .format, .cancelled,
  ]

  static func storeErrors(of kind: ObjectStoreError.Kind) -> Counter {
    Counter(label: "kvs_store_errors_total", dimensions: [("kind", "\(kind)")])
  }

  /// Records the start of a request, and returns its start time.
  func begin() -> ContinuousClock.Instant {
    inFlight.increment()
    return .now
  }

  func end(_ context: borrowing RequestContext, since start: ContinuousClock.Instant) {
    inFlight.decrement()
    let method = context.exchange.request.method
    let series = series[Self.methods.firstIndex(of: method) ?? Self.methods.count]
    // An incomplete response counts as no response.
    let status = context.failure == nil ? context.status?.code ?? 0 : 0
    series.requests[min(Int(status / 100), 5)].increment()
    series.duration.record(duration: .now - start)
    if context.bytesReceived > 0 { received.increment(by: context.bytesReceived) }
    if context.bytesSent > 0 { sent.increment(by: context.bytesSent) }
  }

  /// Counts a request that the HTTP server rejected before it reached the service.
  func countMalformedRequest(_ status: HTTPResponseStatus) {
    series[Self.methods.count].requests[min(Int(status.code / 100), 5)].increment()
  }

  func count(_ kind: ObjectStoreError.Kind) { storeErrors[kind]?.increment() }

  func connectionsChanged(by difference: Int) { connections.increment(by: Double(difference)) }
}

/// The metrics of the local cache.
struct CacheCounters: Sendable {
  private let hits = Self.reads("hit")
  private let revalidations = Self.reads("revalidated")
  private let misses = Self.reads("miss")
  private let errors = Counter(label: "kvs_cache_errors_total")

  func count(_ event: CachingObjectStore.Event) {
    switch event {
    case .hit: hits.increment()
    case .revalidated: revalidations.increment()
    case .miss: misses.increment()
    case .error: errors.increment()
    }
  }

  private static func reads(_ result: String) -> Counter {
    Counter(label: "kvs_cache_reads_total", dimensions: [("result", result)])
  }
}
