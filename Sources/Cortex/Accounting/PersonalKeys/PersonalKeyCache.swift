import Core
import LLMProtocols
import Logging
import ServiceLifecycle
import Synchronization

/// A replica's copy of all personal keys. As a service, it reads the store's changes once a second.
///
/// No request reads the store. One with an unknown key waits for the next read, which all such requests share,
/// and which happens at most ten times a second. A copy that is older than four seconds admits nobody, so a
/// revocation also holds at a replica that has lost the store.
final class PersonalKeyCache: Service {
  private struct State {
    var keys: [SHA256Hash: PersonalKey] = [:]
    var revision: String?
    /// The instant from which `keys` is too old to be used.
    var validUntil = Duration.zero
    /// The keys whose removal this replica has seen. A Redis that was set back has them again.
    var removed: Set<SHA256Hash> = []
    /// Those of them that are in the store.
    var revived: Set<SHA256Hash> = []

    /// Returns the keys that have left the store, except those whose removal was already known.
    mutating func apply(_ changes: PersonalKeyChanges) -> [PersonalKey] {
      let missing = changes.isComplete ? keys.keys.filter { changes.keys[$0] == nil } : []
      let gone = Set(missing + changes.removed).filter { !removed.contains($0) }
        .compactMap { keys[$0] }
      revision = changes.revision
      if changes.isComplete {
        keys = changes.keys
      } else {
        keys.merge(changes.keys) { $1 }
      }
      for hash in changes.removed { keys[hash] = nil }
      noteRemoval(of: changes.removed)
      revived = revived.union(changes.keys.keys).filter { removed.contains($0) && keys[$0] != nil }
      return gone
    }

    mutating func noteRemoval(of hashes: [SHA256Hash]) {
      for hash in hashes {
        if removed.count >= PersonalKeyCache.maximumRemoved { removed.removeFirst() }
        removed.insert(hash)
      }
    }
  }

  /// The numbers of the reads that have begun, ended and last succeeded.
  private struct Reads {
    var begun = 0
    var ended = 0
    var succeeded = 0
  }

  static let unavailable = APIError.unavailable(
    "Personal API keys cannot be checked, because their store is unavailable.")

  private static let interval = Duration.seconds(1)
  private static let maximumAge = Duration.seconds(4)
  private static let maximumWait = Duration.seconds(3)
  private static let maximumRemoved = 100_000

  private let store: any PersonalKeyStore
  private let file: KeyRing
  private let pause: Duration
  private let time: any TimeSource
  private let logger: Logger
  private let state = Mutex(State())
  private let reads = Observed(Reads())
  private let isWanted = WakeupSignal()

  /// - Parameters:
  ///   - file: Has the keys that an administrator has revoked without the store.
  ///   - pause: The least time between two reads.
  init(
    store: any PersonalKeyStore, file: KeyRing, pause: Duration = .milliseconds(100),
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.store = store
    self.file = file
    self.pause = pause
    self.time = time
    self.logger = logger
  }

  /// Returns a key, even if it has expired; nil if it is unknown or revoked, or the copy is too old.
  func key(withHash hash: SHA256Hash) -> PersonalKey? {
    let key = state.withLock { state -> PersonalKey? in
      guard let key = state.keys[hash], time.now < state.validUntil, !state.removed.contains(hash)
      else { return nil }
      return key
    }
    return key == nil || file.revokes(hash) ? nil : key
  }

  /// Whether the copy is recent enough to be used.
  var isCurrent: Bool { time.now < state.withLock { $0.validUntil } }

  /// The keys that are not revoked, as of the last read.
  var all: [PersonalKey] {
    let (keys, removed) = state.withLock { ($0.keys, $0.removed) }
    return keys.values.filter { !removed.contains($0.keyHash) && !file.revokes($0.keyHash) }
  }

  /// Waits until the copy has all changes that were made before this call.
  ///
  /// - Throws: Status 503 if the store cannot be read.
  func refresh() async throws(APIError) {
    let needed = reads.current.begun + 1
    isWanted.signal()
    let isRead = try? await time.withDeadline(time.now + Self.maximumWait) { [reads] in
      try await reads.first { $0.ended >= needed ? $0.succeeded >= needed : nil }
    }
    guard isRead == true, isCurrent else { throw Self.unavailable }
  }

  /// Refuses keys at once that this replica has removed from the store.
  func noteRemoval(of hashes: [SHA256Hash]) { state.withLock { $0.noteRemoval(of: hashes) } }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while !Task.isCancelled {
        await read()
        try? await time.sleep(for: pause)
        try? await isWanted.wait(timeout: Self.interval - pause, time: time)
      }
    }
  }

  /// Updates the copy. Calls must not overlap.
  func read() async {
    let wasFailing = reads.update { reads -> Bool in
      reads.begun += 1
      return reads.succeeded < reads.ended
    }
    let start = time.now
    do {
      let changes = try await store.changes(since: state.withLock { $0.revision })
      let gone = state.withLock { state -> [PersonalKey] in
        state.validUntil = start + Self.maximumAge
        return state.apply(changes)
      }
      for key in gone {
        logger.notice("A personal key is no longer in the store", metadata: key.logMetadata)
      }
      await removeRevoked()
      reads.update { $0 = Reads(begun: $0.begun, ended: $0.begun, succeeded: $0.begun) }
      if wasFailing { logger.info("Personal keys can be read again") }
    } catch {
      reads.update { $0.ended = $0.begun }
      guard !wasFailing, !Task.isCancelled else { return }
      logger.warning("Personal keys cannot be read", metadata: ["reason": "\(error)"])
    }
  }

  /// Removes the keys from the store that are known to be revoked. After a failure, the next read repeats that.
  private func removeRevoked() async {
    let listed = file.revoked
    let hashes = state.withLock { state in
      state.revived.union(listed.filter { state.keys[$0] != nil })
    }
    if !hashes.isEmpty { try? await store.remove(Array(hashes)) }
  }
}
