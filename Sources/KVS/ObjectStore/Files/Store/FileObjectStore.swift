package import Core
package import Logging
import NIOCore
import ServiceLifecycle

/// A storage backend that keeps each value as a file. Processes on one machine can share it.
///
/// A value is written to a temporary file, synced, and renamed into place. Readers see the old
/// value or the new one, even after a crash. `StoreDirectory` describes the layout, `ValuePath` the
/// file names, and `ValueFile` the file format.
///
/// A caller's thread only reads what the kernel has cached. All else runs on a ``FileThreadPool``.
package final class FileObjectStore: ObjectStore {
  package struct Configuration: Sendable {
    /// A directory on a local file system. It is created, with its parents, if it does not exist.
    package var directory: String
    /// How long a write waits for a lock that another process holds.
    package var lockTimeout: Duration
    /// The interval between scans for expired values.
    package var sweepInterval: Duration
    /// Makes the store a cache. All processes that share the directory need the same limit.
    package var sizeLimit: SizeLimit?
    /// Whether changes are synced to the disk. If not, a power failure can undo or corrupt them.
    var isDurable = true
    /// How long a caller waits for the disk.
    var timeout = Timeouts.outage
    var indexLimits = DirectoryIndex.Limits()
    /// Whether inotify sees every change of a directory, and so can keep its index current.
    var isWatchable: @Sendable (Descriptor) -> Bool = { DirectoryWatcher.seesAllChanges(of: $0) }

    package init(
      directory: String, lockTimeout: Duration = .seconds(10),
      sweepInterval: Duration = .seconds(300)
    ) {
      self.directory = directory
      self.lockTimeout = lockTimeout
      self.sweepInterval = sweepInterval
    }
  }

  private let configuration: Configuration
  private let clock: any TimeSource
  private let logger: Logger
  private let files: BlockingFileStore
  private let roomSweeps: RoomSweeps
  /// Whether the size limit needs work that no write waits for.
  private let needsTrim = Observed(true)

  var timeout: Duration { configuration.timeout }

  /// Opens the directory, and removes the temporary files of dead processes. Blocks.
  ///
  /// - Throws: `denied`, `full`, `format` or `unavailable`.
  package init(
    _ configuration: Configuration, clock: any TimeSource = SystemTime(), logger: Logger
  ) throws(ObjectStoreError) {
    self.configuration = configuration
    self.clock = clock
    self.logger = logger
    _ = try StoreFormat.isCurrent(configuration.directory)
    do throws(FileError) {
      let directory = try StoreDirectory(configuration.directory)
      var evictor: LRUEvictor?
      if let limit = configuration.sizeLimit {
        evictor = try LRUEvictor(
          limit, directory: directory, timeout: configuration.lockTimeout, clock: clock)
      }
      let indexes = DirectoryIndexes(
        of: directory, configuration.indexLimits, isWatchable: configuration.isWatchable,
        clock: clock)
      files = try BlockingFileStore(
        directory, evictor: evictor, indexes: indexes, isDurable: configuration.isDurable,
        timeout: configuration.timeout, clock: clock)
    } catch {
      throw error.storeError("cannot use the directory \(configuration.directory)")
    }
    roomSweeps = RoomSweeps(files)
  }

  // MARK: Reading

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    let result = ReadResult(of: try await open(key), request, timeout: timeout)
    return try await use(result)
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    request.evaluate(against: try await open(key)?.info)
  }

  /// Opens a value and marks it as recently used. Returns nil if it is missing or has expired.
  func open(_ key: ObjectKey) async throws(ObjectStoreError) -> ValueFile? {
    if Task.isCancelled { throw .cancelled }
    var file = files.openFiles.file(for: key)
    if file == nil { file = try await openFile(key) }
    return file?.info.isExpired(at: clock.objectTime) == false ? file : nil
  }

  private func openFile(_ key: ObjectKey) async throws(ObjectStoreError) -> ValueFile? {
    var result = try files.open(key, blocking: false)
    if case .wouldBlock = result {
      result = try await FileThreadPool.reads.run(timeout: timeout) {
        [files] () throws(ObjectStoreError) in
        try files.open(key, blocking: true)
      }
    }
    guard case .value(let file) = result else { return nil }
    await files.evictor?.reads.add(key)
    files.openFiles.add(file)
    return file
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    let (page, errors) = try await FileThreadPool.scans.runCancellable(timeout: timeout) {
      [files] (cancellation) throws(ObjectStoreError) in
      var listing = FileListing(files, request, cancellation)
      let page = try listing.page()
      try withStoreError("cannot list a directory", files.directory.checkIsInPlace)
      return (page, listing.errors)
    }
    if let first = errors.first {
      logger.error(
        "a listing has values that cannot be read",
        metadata: ["count": "\(errors.count)", "reason": "\(first)"])
    }
    return page
  }

  package func collectKeys(
    below directory: String, into keys: KeyCollector
  ) async throws(ObjectStoreError) -> KeyCollector {
    try await FileThreadPool.scans.runCancellable(timeout: timeout) {
      [files] (cancellation) throws(ObjectStoreError) -> KeyCollector in
      var keys = keys
      try FileKeySearch(files: files, cancellation: cancellation)
        .collect(below: directory, into: &keys)
      try withStoreError("cannot list a directory", files.directory.checkIsInPlace)
      return keys
    }
  }

  package func check() async throws(ObjectStoreError) {
    if FileThreadPool.reads.hasHung {
      throw ObjectStoreError(.unavailable, "reads from the disk hang")
    }
    // A probe of Kubernetes waits for one second.
    try await FileThreadPool.checks.run(timeout: .milliseconds(800)) {
      [files] () throws(ObjectStoreError) in
      let file = try TemporaryFile(in: files.directory)
      defer { file.discard() }
      try file.write(ByteBuffer(string: "check"), at: 0)
    }
  }

  // MARK: Writing

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    if Task.isCancelled { throw .cancelled }
    var header = try ValueHeader(checking: key, request.info(size: 0, etag: .random(), at: 0))
    var request = request
    if let limit = configuration.sizeLimit?.maximumValueBytes {
      guard (request.length ?? 0) <= limit else {
        throw ObjectStoreError(.tooLarge, "a value can have at most \(limit) bytes in this store")
      }
      request.maximumLength = min(request.maximumLength, limit)
    }
    // Fail before the upload if possible. The condition is checked again under the key's lock.
    if request.condition != .none {
      try await FileThreadPool.reads.run(timeout: timeout) {
        [files, request] () throws(ObjectStoreError) in
        try files.check(request.condition, for: key)
      }
    }
    let write = FileWrite(in: files, headerLength: header.length, length: request.length)
    do throws(ObjectStoreError) {
      header.info.size = try await write.fill(from: LengthCheckedSource(source, request))
      header.info.modified = clock.objectTime
      try await commit(write, header, if: request.condition)
    } catch {
      await write.discard()
      // The write may have given up on a scan that would find something to evict.
      if error.kind == .full { needsTrim.update { $0 = true } }
      throw error
    }
    return header.info
  }

  /// Begins a value with a known header. The caller appends the content, and then commits or
  /// discards it.
  func beginWrite(_ header: ValueHeader) -> FileWrite {
    FileWrite(in: files, headerLength: header.length, length: header.info.size)
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    try await retryWhileLocked { [files] (cancellation) throws(ObjectStoreError) in
      try files.remove(key, if: condition, cancellation)
    }
  }

  /// Makes a completely written value visible, and evicts others if it exceeds the size limit.
  func commit(
    _ write: FileWrite, _ header: ValueHeader, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    if Task.isCancelled { throw .cancelled }
    let file = try await FileThreadPool.writes.run(timeout: timeout) {
      () throws(ObjectStoreError) in
      try write.finish(header)
    }
    let publish: @Sendable (CancellationFlag) throws(ObjectStoreError) -> Bool = {
      [files] (cancellation) throws(ObjectStoreError) in
      try files.makingRoom { () throws(ObjectStoreError) in
        if header.info.expires != nil { try files.markExpiring() }
        return try files.publish(file, as: header.key, if: condition, cancellation)
      }
    }
    do throws(ObjectStoreError) {
      try await retryWhileLocked(publish)
    } catch {
      guard error.kind == .full, !error.mayHaveRun, await roomSweeps.sweepIfDue() else {
        throw error
      }
      try await retryWhileLocked(publish)
    }
    let size =
      header.length + header.info.size + BlockChecksums.length(forContent: header.info.size)
    await makeRoom(for: FileUsage.space(for: size))
  }

  /// Evicts values for a new one of this size. Other writes take their turns between the steps.
  private func makeRoom(for bytes: Int) async {
    guard files.evictor != nil else { return }
    var room = LRUEvictor.Room(missingBytes: bytes, needsTrim: true)
    for _ in 0..<LRUEvictor.maximumSteps(toFree: bytes) {
      let missing = room.missingBytes
      guard missing > 0 else { break }
      let next = await evict { (evictor, cancellation) throws(ObjectStoreError) in
        try evictor.makeRoom(for: missing, cancellation)
      }
      guard let next else { break }
      room = next
    }
    if room.needsTrim { needsTrim.update { $0 = true } }
  }

  /// Repeats `change` after short random delays while another process holds the key's lock.
  ///
  /// - Throws: `busy` after the lock timeout, or the error of `change`.
  private func retryWhileLocked(
    _ change: @escaping @Sendable (CancellationFlag) throws(ObjectStoreError) -> Bool
  ) async throws(ObjectStoreError) {
    let deadline = ContinuousClock.now + configuration.lockTimeout
    while try await !attempt(change) {
      if ContinuousClock.now >= deadline {
        throw ObjectStoreError(
          .busy, "another process kept the key locked for \(configuration.lockTimeout)")
      }
      do {
        try await Task.sleep(for: .milliseconds(Int.random(in: 1...8)))
      } catch {
        throw .cancelled
      }
    }
  }

  private func attempt(
    _ change: @escaping @Sendable (CancellationFlag) throws(ObjectStoreError) -> Bool
  ) async throws(ObjectStoreError) -> Bool {
    do throws(ObjectStoreError) {
      return try await FileThreadPool.writes.runCancellable(timeout: timeout, change)
    } catch {
      guard error.cause is DeadlineExceededError else { throw error }
      throw ObjectStoreError(error.kind, error.message, mayHaveRun: true, cause: error.cause)
    }
  }

  // MARK: Expiry and eviction

  /// Periodically removes expired values and orphaned files, and enforces the size limit.
  package func run() async throws {
    await cancelWhenGracefulShutdown {
      await withDiscardingTaskGroup { group in
        group.addTask { await self.keepTrimmed() }
        repeat {
          await self.sweepAndLog()
          self.needsTrim.update { $0 = true }
        } while (try? await Task.sleep(for: self.configuration.sweepInterval)) != nil
      }
    }
  }

  /// Evicts every value of a store with a size limit. Blocks.
  func evictAll() throws(ObjectStoreError) { try files.evictor?.evictAll() }

  /// Removes expired values and orphaned files once, and migrates files of an earlier format.
  ///
  /// - Returns: The number of removed values.
  @discardableResult
  package func sweep() async throws(ObjectStoreError) -> Int {
    let (migration, sweep) = try await FileThreadPool.sweeps.runCancellable {
      [files] (cancellation) throws(ObjectStoreError) in
      files.indexes.removeOutdated()
      try withStoreError("cannot remove orphaned temporary files") { () throws(FileError) in
        try files.directory.removeOrphanedFiles()
      }
      let migration = try FileMigration(files: files, cancellation: cancellation).run()
      guard files.mayExpire else { return (migration, ValueFileWalk.Outcome()) }
      return (migration, try FileSweep(files: files, cancellation: cancellation).run())
    }
    logFailures(of: migration, in: "the migration")
    logFailures(of: sweep, in: "the sweep")
    if migration.changed > 0 {
      logger.notice("values of format 1 were migrated", metadata: ["count": "\(migration.changed)"])
    }
    if sweep.changed > 0 {
      logger.debug("expired values were removed", metadata: ["count": "\(sweep.changed)"])
    }
    return sweep.changed
  }

  private func logFailures(of outcome: ValueFileWalk.Outcome, in pass: String) {
    if outcome.corrupt > 0 {
      logger.error("\(pass) found corrupt files", metadata: ["count": "\(outcome.corrupt)"])
    }
    if let firstError = outcome.firstError {
      logger.warning(
        "\(pass) could not read some files",
        metadata: ["count": "\(outcome.unreadable)", "reason": "\(firstError)"])
    }
  }

  /// Like ``sweep()``, but logs a failure.
  func sweepAndLog() async {
    do throws(ObjectStoreError) {
      try await sweep()
    } catch {
      // The next sweep tries again.
      guard error.kind != .cancelled else { return }
      logger.warning(
        "the sweep failed and will be retried",
        metadata: ["reason": "\(error)"])
    }
  }

  /// Trims the store now and whenever a write leaves work to do, until the task is cancelled.
  func keepTrimmed() async {
    repeat {
      await trim()
    } while (try? await needsTrim.first { $0 ? true : nil }) != nil
  }

  /// Completes the scan for the size limit, and evicts values until the store is within it. Writes
  /// take their turns between its steps.
  func trim() async {
    needsTrim.update { $0 = false }
    var hasWorkLeft: Bool? = true
    while hasWorkLeft == true {
      hasWorkLeft = await evict { (evictor, cancellation) throws(ObjectStoreError) -> Bool in
        try evictor.trim(cancellation)
      }
    }
  }

  /// Runs a step of the evictor, and returns its result. A failure is logged and returns nil, and
  /// the next write tries again.
  private func evict<Value: Sendable>(
    _ step: @escaping @Sendable (LRUEvictor, CancellationFlag) throws(ObjectStoreError) -> Value
  ) async -> Value? {
    guard let evictor = files.evictor else { return nil }
    do throws(ObjectStoreError) {
      return try await FileThreadPool.eviction.runCancellable(timeout: timeout) {
        (cancellation) throws(ObjectStoreError) in
        try step(evictor, cancellation)
      }
    } catch {
      if error.kind != .cancelled {
        logger.error("cannot enforce the size limit", metadata: ["reason": "\(error)"])
      }
      return nil
    }
  }
}
