import Coordination
import Core
import CoreMetrics
package import HookStatus
import Logging
import Metrics
import PodContract
import ServiceLifecycle
import Synchronization

/// Polls the store and exports the permit counts of recently used semaphores as metrics.
///
/// Every replica reports the same store-wide totals, such as permits reclaimed after missed
/// renewals. Aggregate them with `max`, not `sum`.
package final class SemaphoreGauges: Service {
  private let store: any SemaphoreStore
  private let time: any TimeSource
  private let logger: Logger
  /// Recent usage, for the status web page.
  package let history = PermitHistory()
  private let tracked = Mutex<[NamespacedKey: TrackedSemaphore]>([:])

  /// The polling interval.
  private static let interval = Duration.seconds(5)
  /// How long an idle semaphore is exported after its last request.
  private static let retention = Duration.seconds(600)
  /// The number of failed reads after which a polling round is abandoned.
  private static let failureLimit = 3
  /// The maximum number of exported semaphores. The namespace with the most makes room for others.
  private static let capacity = 1000

  private struct TrackedSemaphore {
    let instruments: SemaphoreInstruments
    var requestedAt: Duration
    var last: SemaphoreCounts?
  }

  init(
    store: any SemaphoreStore, time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.store = store
    self.time = time
    self.logger = logger
  }

  /// Records that a permit was requested, and starts exporting the semaphore.
  func track(_ key: NamespacedKey) {
    let now = time.now
    tracked.withLock { tracked in
      if tracked[key] != nil {
        tracked[key]?.requestedAt = now
        return
      }
      if tracked.count >= Self.capacity {
        let largest = tracked.largestGroup { $0.key.namespace }
        guard largest.count > tracked.keys.count(where: { $0.namespace == key.namespace }) + 1,
          let oldest = largest.min(by: { $0.value.requestedAt < $1.value.requestedAt })
        else { return }
        forget(oldest.key, in: &tracked)
      }
      tracked[key] = TrackedSemaphore(instruments: SemaphoreInstruments(key), requestedAt: now)
    }
  }

  package func run() async throws {
    await cancelWhenGracefulShutdown {
      var hasListedKeys = false
      repeat {
        if !hasListedKeys { hasListedKeys = await self.trackAll() }
        await self.refresh()
      } while (try? await self.time.sleep(for: Self.interval)) != nil
    }
  }

  /// Tracks the semaphores that already exist, as after a restart.
  ///
  /// - Returns: Whether the store responded.
  private func trackAll() async -> Bool {
    do throws(StoreError) {
      for key in try await store.keys(deadline: time.now + .seconds(5)) { track(key) }
      return true
    } catch {
      logger.debug("semaphores could not be listed", metadata: ["reason": "\(error)"])
      return false
    }
  }

  /// Reads every tracked semaphore once.
  func refresh() async {
    var failures = 0
    for key in tracked.withLock({ Array($0.keys) }) where failures < Self.failureLimit {
      do throws(StoreError) {
        record(try await store.counts(key, deadline: time.now + .seconds(1)), of: key)
      } catch {
        failures += 1
        logger.debug("semaphore could not be read", metadata: ["reason": "\(error)"])
      }
    }
  }

  private func record(_ counts: SemaphoreCounts, of key: NamespacedKey) {
    let now = time.now
    tracked.withLock { tracked in
      guard let entry = tracked[key] else { return }
      if counts.inFlight == 0, now - entry.requestedAt > Self.retention {
        forget(key, in: &tracked)
      } else {
        history.record(counts.inFlight, of: key, at: now)
        entry.instruments.record(counts, since: entry.last)
        tracked[key]?.last = counts
      }
    }
  }

  private func forget(_ key: NamespacedKey, in tracked: inout [NamespacedKey: TrackedSemaphore]) {
    tracked.removeValue(forKey: key)?.instruments.destroy()
    history.forget(key)
  }
}

/// The metrics of one semaphore. `length` is its number of permits, `queue` counts the free ones,
/// and `overLength` is the time during which more Pods ran than `length` allows.
private struct SemaphoreInstruments: Sendable {
  private let queue: Gauge
  private let inFlight: Gauge
  private let length: Gauge
  private let reclaimed: Counter
  private let lost: Counter
  private let overLength: FloatingPointCounter

  init(_ key: NamespacedKey) {
    let dimensions = [("namespace", key.namespace), ("key", key.key)]
    queue = Gauge(label: "at_least_semaphore_queue", dimensions: dimensions)
    inFlight = Gauge(label: "at_least_semaphore_inflight", dimensions: dimensions)
    length = Gauge(label: "at_least_semaphore_length", dimensions: dimensions)
    reclaimed = Counter(label: "at_least_semaphore_reclaimed_total", dimensions: dimensions)
    lost = Counter(label: "at_least_semaphore_lost_total", dimensions: dimensions)
    overLength = FloatingPointCounter(
      label: "at_least_semaphore_over_length_seconds_total", dimensions: dimensions)
  }

  /// - Parameter last: The previous counts. If `nil`, the counters start from `counts`.
  func record(_ counts: SemaphoreCounts, since last: SemaphoreCounts?) {
    queue.record(counts.free)
    inFlight.record(counts.inFlight)
    if let permitCount = counts.length { length.record(permitCount) }
    guard let last else { return }
    // Totals decrease when the store expires an unused semaphore.
    reclaimed.increment(by: max(counts.reclaimed - last.reclaimed, 0))
    lost.increment(by: max(counts.lost - last.lost, 0))
    overLength.increment(by: max((counts.overLength - last.overLength) / .seconds(1), 0))
  }

  func destroy() {
    for gauge in [queue, inFlight, length] { gauge.destroy() }
    for counter in [reclaimed, lost] { counter.destroy() }
    overLength.destroy()
  }
}
