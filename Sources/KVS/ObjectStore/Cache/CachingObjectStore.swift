package import Core
package import Logging
import ServiceLifecycle
import Synchronization

/// Keeps copies of another store's values in a local directory.
///
/// A copy is served only after the origin has confirmed its metadata, so replicas stay consistent.
/// The copy of an immutable key is served without asking. Only a read of a whole value fills the
/// cache, and a missing key is never cached. Every failure of the directory falls back to the
/// origin.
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

  /// A download in progress. The value becomes true when it has ended.
  private typealias Download = Observed<Bool>

  /// How long a read waits for another one's download before it goes to the origin itself.
  private static let downloadWait = Duration.seconds(30)

  private let origin: any ObjectStore
  private let directory: CacheDirectory
  private let immutableKeys: KeyPrefixes
  private let onEvent: @Sendable (Event) -> Void
  /// A key maps to whether it has changed since its download began.
  private let downloads = Mutex<[ObjectKey: (end: Download, isStale: Bool)]>([:])

  /// Opens the directory. Blocks.
  ///
  /// - Parameters:
  ///   - configuration: The directory, which must serve no other origin, and its size limit.
  ///   - immutableKeys: The keys whose content never changes; see ``ImmutableObjectStore``.
  package init(
    _ origin: any ObjectStore, in configuration: FileObjectStore.Configuration,
    immutableKeys: KeyPrefixes, clock: any TimeSource = SystemTime(), logger: Logger,
    onEvent: @escaping @Sendable (Event) -> Void = { _ in }
  ) {
    self.origin = origin
    self.immutableKeys = immutableKeys
    self.onEvent = onEvent
    directory = CacheDirectory(configuration, clock: clock, logger: logger) { onEvent(.error) }
  }

  // MARK: Reading

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    if request.bypassesCache { return try await origin.read(key, request, use) }
    if let result = try await readCopy(key, request) { return try await use(result) }
    guard request == ReadRequest(), directory.acceptsCopies else {
      onEvent(.miss)
      return try await origin.read(key, request, use)
    }
    if let running = beginDownload(of: key) {
      _ = try? await withDeadline(.now + Self.downloadWait) {
        try await running.first { $0 ? true : nil }
      }
      if let result = try await readCopy(key, request) { return try await use(result) }
      onEvent(.miss)
      return try await origin.read(key, request, use)
    }
    onEvent(.miss)
    return try await download(key, use)
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    guard !request.bypassesCache, immutableKeys.contains(key), let copy = await openCopy(key) else {
      return try await origin.head(key, request)
    }
    onEvent(.hit)
    return request.evaluate(against: copy.info)
  }

  /// Returns nil unless there is a current copy.
  private func readCopy(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ReadResult? {
    guard let copy = await openCopy(key) else { return nil }
    if immutableKeys.contains(key) {
      onEvent(.hit)
    } else if try await origin.head(key, ReadRequest()).info == copy.info {
      onEvent(.revalidated)
    } else {
      await directory.remove(key)
      return nil
    }
    return readResult(of: copy, request)
  }

  private func openCopy(_ key: ObjectKey) async -> ValueFile? {
    // Until its download has ended, a copy may be one that a concurrent delete has overtaken.
    downloads.withLock { $0[key] == nil } ? await directory.open(key) : nil
  }

  private func readResult(of copy: ValueFile, _ request: ReadRequest) -> ReadResult {
    let result = ReadResult(of: copy, request)
    guard case .content(let info, let part, let content) = result else { return result }
    let fallback = CachedContent(
      content, range: part.range(of: info), of: copy.key, etag: info.etag, in: directory,
      origin: origin)
    return .content(info, part, fallback)
  }

  // MARK: Downloading

  /// Registers a download, unless one is running, which it then returns.
  private func beginDownload(of key: ObjectKey) -> Download? {
    downloads.withLock { downloads in
      if let running = downloads[key] { return running.end }
      downloads[key] = (Download(false), false)
      return nil
    }
  }

  /// Copies a value at the origin's speed, so that a slow client delays no other, and serves it.
  private func download<Result: Sendable>(
    _ key: ObjectKey, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    var isRunning = true
    func end() async {
      guard exchange(&isRunning, with: false) else { return }
      await endDownload(of: key)
    }
    var copy: ValueFile?
    do {
      let served: Result? = try await origin.read(key, ReadRequest()) { result in
        guard case .content(let info, _, let content) = result, info.size <= directory.maximumBytes
        else {
          await end()
          return try await use(result)
        }
        copy = try await directory.store(content, as: key, info)
        return nil
      }
      if let served { return served }
    } catch {
      await end()
      throw error
    }
    await end()
    guard let copy = copy.take() else { return try await origin.read(key, ReadRequest(), use) }
    return try await use(readResult(of: copy, ReadRequest()))
  }

  private func endDownload(of key: ObjectKey) async {
    let end = downloads.withLock {
      $0[key]?.isStale == true ? nil : $0.removeValue(forKey: key)?.end
    }
    if let end { return end.update { $0 = true } }
    await directory.remove(key)
    downloads.withLock { $0.removeValue(forKey: key) }?.end.update { $0 = true }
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
    downloads.withLock { $0[key]?.isStale = true }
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
      defer { group.cancelAll() }
      try await origin.run()
    }
  }
}
