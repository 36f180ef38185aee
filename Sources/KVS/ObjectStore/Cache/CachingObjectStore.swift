package import Core
package import Logging
import ServiceLifecycle

/// Keeps copies of another store's values in a local directory.
///
/// A copy is served only after the origin has confirmed its metadata, so replicas stay consistent.
/// For data that can be rebuilt, that confirmation lasts for a while. A value is copied while it
/// streams to its first reader, or in the background after a range of it was read. A missing key is
/// never cached. Every failure of the directory falls back to the origin.
package final class CachingObjectStore: ObjectStore {
  /// What happened to a read, or to the directory.
  package enum Event: Sendable {
    /// A copy was served without a request to the origin.
    case hit
    /// A copy was served after the origin confirmed it.
    case revalidated
    case miss
    /// An operation on the directory failed.
    case error
  }

  private static let backgroundDownloads = 2

  private let origin: any ObjectStore
  private let directory: CacheDirectory
  private let rebuildableKeys: KeyPrefixes
  private let clock: any TimeSource
  private let onEvent: @Sendable (Event) -> Void
  private let confirmations: Confirmations<ObjectKey>
  private let downloads: Downloads
  /// The keys of registered downloads that wait to run in the background.
  private let queue = AsyncStream.makeStream(
    of: ObjectKey.self, bufferingPolicy: .bufferingOldest(16))

  /// Opens the directory. Blocks.
  ///
  /// - Parameters:
  ///   - configuration: The directory, which must serve no other origin, and its size limit.
  ///   - rebuildableKeys: The keys whose copies may be out of date.
  ///   - maximumAge: How long such a copy is served without asking the origin.
  package init(
    _ origin: any ObjectStore, in configuration: FileObjectStore.Configuration,
    rebuildableKeys: KeyPrefixes, maximumAge: Duration, clock: any TimeSource = SystemTime(),
    logger: Logger, onEvent: @escaping @Sendable (Event) -> Void = { _ in }
  ) {
    self.origin = origin
    self.rebuildableKeys = rebuildableKeys
    self.clock = clock
    self.onEvent = onEvent
    directory = CacheDirectory(configuration, clock: clock, logger: logger) { onEvent(.error) }
    confirmations = Confirmations(maximumAge: maximumAge, clock: clock)
    downloads = Downloads(to: directory, clock: clock)
  }

  // MARK: Reading

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    if request.isUncached { return try await origin.read(key, request, use) }
    if let result = try await readCopy(key, request) { return try await use(result) }
    if directory.acceptsCopies, downloads.begin(key) {
      onEvent(.miss)
      return try await download(key, request, use)
    }
    await downloads.wait(for: key)
    if let result = try await readCopy(key, request) { return try await use(result) }
    onEvent(.miss)
    return try await origin.read(key, request, use)
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    guard let copy = await openCopy(key) else { return try await origin.head(key, request) }
    return request.evaluate(against: try await validate(copy, for: request))
  }

  /// Returns nil unless there is a current copy.
  private func readCopy(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ReadResult? {
    guard let copy = await openCopy(key), try await validate(copy, for: request) == copy.info
    else { return nil }
    let result = ReadResult(of: copy, request, timeout: Timeouts.cacheOutage)
    guard case .content(let info, let part, let content) = result else { return result }
    let fallback = CachedContent(
      content, range: part.range(of: info), of: key, etag: info.etag, in: directory, origin: origin)
    return .content(info, part, fallback)
  }

  private func openCopy(_ key: ObjectKey) async -> ValueFile? {
    // Until its download has ended, a copy may be one that a concurrent delete has overtaken.
    downloads.contains(key) ? nil : await directory.open(key)
  }

  /// Returns the current metadata of a copy's key, and removes the copy if it has other metadata.
  private func validate(
    _ copy: ValueFile, for request: ReadRequest
  ) async throws(ObjectStoreError) -> ObjectInfo? {
    if !request.isUncached, confirmations.time(of: copy.key) != nil {
      onEvent(.hit)
      return copy.info
    }
    let start = clock.now
    let info = try await origin.head(copy.key, ReadRequest()).info
    if info == copy.info {
      confirm(copy.key, at: start)
      onEvent(.revalidated)
    } else {
      await directory.remove(copy.key)
    }
    return info
  }

  private func confirm(_ key: ObjectKey, at time: Duration) {
    if rebuildableKeys.contains(key) { confirmations.confirm(key, at: time) }
  }

  // MARK: Downloading

  /// Serves a request from the origin, and copies the value. The caller has begun its download.
  private func download<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    let start = clock.now
    var copy: PendingCopy?
    var isRunning = true
    func end() async {
      guard exchange(&isRunning, with: false) else { return }
      if copy?.isStored == true { confirm(key, at: start) }
      await copy?.discard()
      await downloads.end(key)
    }
    do {
      let served = try await origin.read(key, request) { result in
        if case .content(let info, let part, let content) = result {
          if part.range(of: info).count == info.size {
            copy = directory.beginCopy(of: key, info)
          } else if isWorthDownloading(info), case .enqueued = queue.continuation.yield(key) {
            isRunning = false
          }
          if let copy {
            return try await use(
              .content(info, part, CopyingContent(content, to: copy, onEnd: end)))
          }
        }
        await end()
        return try await use(result)
      }
      await end()
      return served
    } catch {
      await end()
      throw error
    }
  }

  /// Whether a read of a range justifies a copy of the whole value, which evicts others.
  private func isWorthDownloading(_ info: ObjectInfo) -> Bool {
    info.size <= directory.maximumBytes / 4
  }

  private func downloadQueuedValues() async {
    await withTaskGroup(of: Void.self) { group in
      var started = 0
      for await key in queue.stream {
        if started >= Self.backgroundDownloads { await group.next() }
        started += 1
        group.addTask {
          // After a failure, the next read of a range tries again.
          try? await self.download(key, ReadRequest()) { result in
            if case .content(_, _, let content) = result { try await content.finishCopy() }
          }
        }
      }
    }
  }

  // MARK: Changing

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    try await changing(key) { () async throws(ObjectStoreError) in
      try await origin.write(key, request, from: source)
    }
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    try await changing(key) { () async throws(ObjectStoreError) in
      try await origin.delete(key, if: condition)
    }
  }

  package func dropCopies(below prefix: String) async {
    downloads.invalidate(below: prefix)
    await directory.removeAll(below: prefix)
  }

  /// Runs a change, and then drops the key's copy, even after an error: the change may have run.
  private func changing<Value>(
    _ key: ObjectKey, _ change: () async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    let outcome: Result<Value, ObjectStoreError>
    do throws(ObjectStoreError) {
      outcome = .success(try await change())
    } catch {
      outcome = .failure(error)
    }
    downloads.invalidate(key)
    await directory.remove(key)
    return try outcome.get()
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await origin.list(request)
  }

  /// Checks only the origin, because the store works without its directory.
  package func check() async throws(ObjectStoreError) { try await origin.check() }

  package func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { await self.directory.run() }
      group.addTask { await self.downloadQueuedValues() }
      defer { group.cancelAll() }
      try await origin.run()
    }
  }
}
