import Core
import Logging
import NIOCore
import ObjectStore

/// Finds out whether the outputs of an action exist. It reads only their metadata, and the lists of
/// output directories. In a directory store, that also marks them as used.
struct OutputCheck: Sendable {
  /// What the store has confirmed.
  private enum Fact: Hashable {
    /// A blob's digest also fixes its size.
    case exists(ObjectKey)
    case hasAllFiles(tree: ObjectKey)
  }

  private let store: any ObjectStore
  private let clock: any TimeSource
  private let logger: Logger
  private let facts: Confirmations<Fact>
  private let limiter = MessageLimiter()
  /// All checks together use fewer connections than a bucket's client has, which leaves some to others.
  private let requests = AsyncSemaphore(concurrency: 96)

  /// - Parameter memory: How long an output counts as existing without asking the store again.
  init(store: any ObjectStore, memory: Duration, clock: any TimeSource, logger: Logger) {
    self.store = store
    self.clock = clock
    self.logger = logger
    facts = Confirmations(maximumAge: memory, clock: clock)
  }

  /// - Throws: An error of the store. It must not be taken for a missing output.
  func allExist(_ outputs: OutputList) async throws -> Bool {
    guard try await oldest(of: outputs.files, limit: 48, confirmFile) != nil else { return false }
    return try await oldest(of: outputs.trees, limit: 8, confirmTree) != nil
  }

  func forgetAll() { facts.forgetAll() }

  /// Confirms up to `limit` blobs at once.
  ///
  /// - Returns: The time of the oldest confirmation, or nil if a blob is missing.
  private func oldest(
    of blobs: Set<OutputList.Blob>, limit: Int,
    _ confirm: @escaping @Sendable (OutputList.Blob) async throws -> Duration?
  ) async throws -> Duration? {
    try await withThrowingTaskGroup(of: Duration?.self) { group in
      defer { group.cancelAll() }
      var oldest = clock.now
      var waiting = blobs.makeIterator()
      for _ in 0..<limit {
        if let blob = waiting.next() { group.addTask { try await confirm(blob) } }
      }
      while let result = try await group.next() {
        guard let time = result else { return nil }
        oldest = min(oldest, time)
        if let blob = waiting.next() { group.addTask { try await confirm(blob) } }
      }
      return oldest
    }
  }

  private func confirmFile(_ blob: OutputList.Blob) async throws -> Duration? {
    if let time = facts.time(of: .exists(blob.key)) { return time }
    let start = clock.now
    let info = try await requests.withPermit { try await store.head(blob.key, .uncached).info }
    guard info?.size == blob.size else { return nil }
    facts.confirm(.exists(blob.key), at: start)
    return start
  }

  private func confirmTree(_ tree: OutputList.Blob) async throws -> Duration? {
    guard tree.size <= OutputList.maximumBytes else {
      logger.warning(
        "an output directory has too many files to check, so its action is a miss",
        metadata: ["key": "\(tree.key)"])
      return nil
    }
    if let time = facts.time(of: .hasAllFiles(tree: tree.key)) { return time }
    return try await limiter.withMessage(ofSize: tree.size) {
      let start = clock.now
      guard let files = try await requests.withPermit({ try await files(in: tree) }),
        let time = try await oldest(of: files, limit: 48, confirmFile)
      else { return nil }
      facts.confirm(.exists(tree.key), at: start)
      facts.confirm(.hasAllFiles(tree: tree.key), at: min(start, time))
      return min(start, time)
    }
  }

  /// Returns nil if the tree is missing or invalid.
  private func files(in tree: OutputList.Blob) async throws -> Set<OutputList.Blob>? {
    try await store.read(tree.key, .uncached) { result in
      guard case .content(let info, _, let content) = result, info.size == tree.size else {
        return nil
      }
      let bytes = try await content.collect()
      return try? OutputList(tree: bytes, of: tree.key).files
    }
  }
}
