import ServiceLifecycle
import Synchronization

/// An `OwnershipStore` whose additions outlast an outage. As a service, it repeats those that failed.
final class OwnershipRecords: Service {
  private struct Unavailable: Error {}

  private static let maximumPending = 100_000

  private let store: any OwnershipStore
  /// By name.
  private let pending = Mutex<[String: Ownership.Claim]>([:])
  /// While the store fails, no request waits for it.
  private let isFailing = Atomic(false)

  init(store: any OwnershipStore) { self.store = store }

  /// False while additions fail.
  var isAvailable: Bool { !isFailing.load(ordering: .relaxed) }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: .seconds(1))) != nil { await addPending() }
    }
    await addPending()
  }

  /// Returns once every replica finds the names, or else once they are queued.
  func add(_ names: [String], as claim: Ownership.Claim) async {
    if !isFailing.load(ordering: .relaxed), await write(names, claim) { return }
    pending.withLock { pending in
      for name in names where pending.count < Self.maximumPending {
        if claim.replaces || pending[name] == nil { pending[name] = claim }
      }
    }
  }

  /// Returns one result for each name.
  ///
  /// - Throws: If the store fails, unless all names are queued here.
  func find(_ names: [String], for owner: String) async throws -> [Ownership] {
    let queued: [Ownership?] = pending.withLock { pending in
      names.map { pending[$0].map { $0.owner == owner ? .own(value: $0.value) : .foreign } }
    }
    guard queued.contains(nil) else { return queued.compactMap { $0 } }
    let stored = try await store.find(names, for: owner)
    guard stored.count == names.count else { throw Unavailable() }
    return zip(queued, stored).map { $0 ?? $1 }
  }

  /// Stores what is queued, until the store fails.
  private func addPending() async {
    for (claim, entries) in Dictionary(grouping: pending.withLock { $0 }, by: \.value) {
      guard await write(entries.map(\.key), claim) else { return }
      pending.withLock { pending in
        for (name, _) in entries where pending[name] == claim { pending[name] = nil }
      }
    }
  }

  private func write(_ names: [String], _ claim: Ownership.Claim) async -> Bool {
    let isStored = (try? await store.add(names, as: claim)) != nil
    if !Task.isCancelled { isFailing.store(!isStored, ordering: .relaxed) }
    return isStored
  }
}
