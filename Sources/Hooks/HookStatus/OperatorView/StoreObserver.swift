import Coordination
import Core
import PodContract
import ServiceLifecycle

/// Reads the store for the status page: on demand, and slowly in the background, so that the
/// timeline also covers the time in which the page is closed.
struct StoreObserver: Service {
  /// The store's contents at the last successful read.
  struct Snapshot: Sendable {
    /// In display order.
    var reports: [KeyReport] = []
    /// The number of keys in the store, which can exceed the number of reports.
    var total = 0
    /// When the last successful read began; `nil` if there has been none.
    var time: (monotonic: Duration, unix: Int)?
    /// Why the last read failed.
    var error: String?
    /// How long the last successful read took.
    var readDuration = Duration.zero
    /// One error for each of the first unreadable keys.
    var keyErrors: [String] = []
    var history = HolderHistory()

    /// Why this snapshot is out of date, or `nil` if it is current.
    func staleReason(at now: Duration) -> String? {
      if let error { return error }
      // The first request after a long idle time can time out waiting for the read.
      guard let time, now - time.monotonic > ThrottledSnapshot<Self>.maximumInterval * 2
      else { return nil }
      return "A read is in progress."
    }

    /// The reports that match `query`, ignoring its limit.
    func reports(matching query: ViewQuery) -> [KeyReport] {
      if query.key == nil, query.filter == nil { return reports }
      return reports.filter { query.matches($0.key.description) }
    }
  }

  /// The maximum number of unreadable keys to list.
  private static let errorLimit = 10
  /// The timeout for reading the whole store.
  private static let readTimeout = Duration.seconds(20)

  private let reader: StoreReader
  private let time: any TimeSource
  private let snapshots: ThrottledSnapshot<Snapshot>
  /// Separate from `snapshots`, because a read of an unavailable store can take long to fail.
  private let healthChecks: ThrottledSnapshot<StoreHealth>

  /// - Parameters:
  ///   - stores: The stores whose health is checked.
  ///   - events: Receives an event for each change of holder.
  init(
    _ reader: StoreReader, stores: [any CoordinationStore],
    events: RecentEvents, time: any TimeSource
  ) {
    self.reader = reader
    self.time = time
    healthChecks = ThrottledSnapshot(StoreHealth(), time: time) { _ in
      await StoreHealth.of(stores, time: time)
    }
    let unread = Snapshot(error: "The first read is in progress.")
    snapshots = ThrottledSnapshot(unread, time: time) { last in
      var snapshot = last
      let start = time.now
      let unixTime = time.unixSeconds
      do {
        let (result, total) = try await reader.read(deadline: start + Self.readTimeout)
        snapshot.reports = result.reports
        snapshot.total = total
        snapshot.time = (start, unixTime)
        snapshot.error = nil
        snapshot.readDuration = time.now - start
        snapshot.keyErrors = result.errors.prefix(Self.errorLimit).map { "\($0)" }
        let changes = snapshot.history.record(
          result.reports, isComplete: result.reports.count == total,
          at: unixTime)
        for event in changes.suffix(RecentEvents.capacity) { events.add(event) }
      } catch {
        snapshot.error = "\(error)"
        snapshot.history.interrupt()
      }
      return snapshot
    }
  }

  /// Returns the latest snapshot, and first reads the store if a read is due.
  func current() async -> Snapshot { await snapshots.current() }

  /// Returns the health of the stores, and first checks it if a check is due.
  func health() async -> StoreHealth { await healthChecks.current() }

  func run() async throws {
    // Leaving this scope cancels both.
    async let _: Void = sampleUntilCancelled()
    async let _: Void = healthChecks.run()
    try await snapshots.run()
  }

  private func sampleUntilCancelled() async {
    var pause = SamplingPolicy.minimumPause
    while (try? await time.sleep(for: pause)) != nil { pause = await sample(after: pause) }
  }

  /// Reads the store unless it has too many keys, and returns the pause before the next sample.
  ///
  /// - Parameter pause: The previous pause. It doubles after a failure.
  func sample(after pause: Duration) async -> Duration {
    let backoff = min(pause * 2, SamplingPolicy.maximumPause)
    guard let count = try? await reader.store.keys(deadline: time.now + Self.readTimeout).count
    else { return backoff }
    guard count <= SamplingPolicy.keyLimit else { return SamplingPolicy.maximumPause }
    let snapshot = await current()
    guard snapshot.error == nil else { return backoff }
    return SamplingPolicy.pause(keyCount: count, readDuration: snapshot.readDuration)
  }
}

/// Limits the load that the status page's background reads put on the store.
enum SamplingPolicy {
  /// A store with more keys is read only on demand.
  static let keyLimit = 250
  static let minimumPause = Duration.seconds(15)
  static let maximumPause = Duration.seconds(600)

  /// The pause after a read. On average, at most 5 keys are read per second, for 2 % of the time.
  static func pause(keyCount: Int, readDuration: Duration) -> Duration {
    min(max(minimumPause, .milliseconds(200) * keyCount, readDuration * 50), maximumPause)
  }
}
