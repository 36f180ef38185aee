import Core
import ObjectStore

/// Tells the replicas that share a bucket whether it has ever had a state lock. Until then, their
/// writes need not look for one.
///
/// A replica trusts the absence of a marker for ``notice``. The first lock writes the marker, and
/// waits that long before it is granted. It then writes a second one, so that no later lock waits.
struct LockAnnouncement: Sendable {
  private enum Knowledge {
    case unused(until: Duration)
    case used
  }

  static let notice = Duration.seconds(5)

  private let store: any ObjectStore
  private let clock: any TimeSource
  private let knowledge = Observed<Knowledge?>(nil)
  private let lookups = AsyncSemaphore(concurrency: 1)

  init(store: any ObjectStore, clock: any TimeSource) {
    self.store = store
    self.clock = clock
  }

  /// Returns false if no key of the store is locked.
  func mayHaveLocks() async throws -> Bool {
    if let known { return known }
    // Concurrent writes share one request. If that is slow, they look for their own locks.
    guard (try? await lookups.acquire(until: .now + .seconds(1))) != nil else { return true }
    defer { lookups.release() }
    if let known { return known }
    let start = clock.now
    let isUsed = try await exists("announced")
    knowledge.update { $0 = isUsed ? .used : .unused(until: start + Self.notice) }
    return known ?? true
  }

  /// Returns once every replica looks for locks.
  func announce() async throws {
    if try await exists("announced"), try await exists("enabled") { return }
    try await write("announced")
    do {
      try await clock.sleep(for: Self.notice)
    } catch {
      throw ObjectStoreError.cancelled
    }
    try await write("enabled")
  }

  private var known: Bool? {
    switch knowledge.current {
    case .used: true
    case .unused(let end): clock.now < end ? false : nil
    case nil: nil
    }
  }

  private func exists(_ marker: String) async throws -> Bool {
    try await store.listedInfo(of: ObjectKey("\(StateLocks.directory)/\(marker)"), .uncached) != nil
  }

  private func write(_ marker: String) async throws {
    _ = try await store.write(
      ObjectKey("\(StateLocks.directory)/\(marker)"), WriteRequest(length: 0),
      from: RecordSource([]))
  }
}
