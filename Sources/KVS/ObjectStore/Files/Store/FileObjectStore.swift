package import Core
package import Logging
import NIOCore
import ServiceLifecycle

/// A storage backend that keeps each value as a file. Processes on one machine can share it.
///
/// A value is written to a temporary file, synced, and renamed into place. Readers see the old
/// value or the new one, even after a crash. `StoreDirectory` describes the layout, `ValuePath` the
/// file names, and `ValueHeader` the file format.
///
/// Disk I/O runs on a thread pool. The exception is opening a file for a read, which blocks the
/// caller if the directory entry is not cached.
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

  /// Opens the directory, and removes the temporary files of dead processes. Blocks.
  ///
  /// - Throws: `denied`, `full` or `unavailable`.
  package init(
    _ configuration: Configuration, clock: any TimeSource = SystemTime(), logger: Logger
  ) throws(ObjectStoreError) {
    self.configuration = configuration
    self.clock = clock
    self.logger = logger
    do throws(FileError) {
      let directory = try StoreDirectory(configuration.directory)
      var evictor: LRUEvictor?
      if let limit = configuration.sizeLimit {
        evictor = try LRUEvictor(limit, directory: directory, timeout: configuration.lockTimeout)
      }
      files = try BlockingFileStore(directory, evictor: evictor, clock: clock)
    } catch {
      throw error.storeError("cannot use the directory \(configuration.directory)")
    }
  }

  // MARK: Reading

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    if Task.isCancelled { throw ObjectStoreError.cancelled }
    let result: FileReadResult
    if let immediate = try FileReadResult(
      key, request, from: files, blocking: !files.supportsNonblockingReads)
    {
      result = immediate
    } else {
      result = try await FileThreadPool.io.run { [files] () throws(ObjectStoreError) in
        try FileReadResult(key, request, from: files, blocking: true) ?? .other(.missing)
      }
    }
    if files.evictor != nil, result.hasValue { await recordUse(of: key) }
    return try await use(result.readResult(of: key))
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    if Task.isCancelled { throw .cancelled }
    let now = clock.objectTime
    let file: ValueFile?
    switch try files.open(key, blocking: false) {
    case .missing: file = nil
    case .value(let open): file = open
    case .wouldBlock:
      file = try await FileThreadPool.io.run { [files] () throws(ObjectStoreError) in
        if case .value(let open) = try files.open(key, blocking: true) { open } else { nil }
      }
    }
    if file != nil { await recordUse(of: key) }
    let info = file?.header.info
    return request.evaluate(against: info.flatMap { $0.isExpired(at: now) ? nil : $0 })
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    let (page, corrupt) = try await FileThreadPool.scans.runCancellable {
      [files] (cancellation) throws(ObjectStoreError) in
      var listing = FileListing(files, request, cancellation)
      return (try listing.page(), listing.corrupt)
    }
    if !corrupt.isEmpty {
      logger.error("a listing skipped corrupt files", metadata: ["count": "\(corrupt.count)"])
    }
    return page
  }

  package func check() async throws(ObjectStoreError) {
    try await FileThreadPool.io.runCancellable { [files] (_) throws(ObjectStoreError) in
      let file = try TemporaryFile(in: files.directory.processDirectory)
      defer { file.discard() }
      try file.write(ByteBuffer(string: "check"), at: 0)
    }
  }

  // MARK: Writing

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    if Task.isCancelled { throw .cancelled }
    if let type = request.contentType, type.utf8.count > ValueHeader.maximumContentTypeLength {
      throw ObjectStoreError(
        .tooLarge,
        "a content type can have at most \(ValueHeader.maximumContentTypeLength) bytes")
    }
    var request = request
    if let limit = configuration.sizeLimit?.maximumValueBytes {
      guard (request.length ?? 0) <= limit else {
        throw ObjectStoreError(.tooLarge, "a value can have at most \(limit) bytes in this store")
      }
      request.maximumLength = min(request.maximumLength, limit)
    }
    // Fail before the upload if possible. The condition is checked again under the key's lock.
    if request.condition != .none {
      try await FileThreadPool.io.run { [files, request] () throws(ObjectStoreError) in
        try files.check(request.condition, for: key)
      }
    }
    let write = FileWrite(in: files.directory.processDirectory)
    do throws(ObjectStoreError) {
      return try await self.write(key, request, from: source, by: write)
    } catch {
      await FileThreadPool.io.runForResult { write.file?.discard() }
      throw error
    }
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    if Task.isCancelled { throw .cancelled }
    try await retryWhileLocked { [files] () throws(ObjectStoreError) in
      try files.remove(key, if: condition)
    }
  }

  private func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource, by write: FileWrite
  ) async throws(ObjectStoreError) -> ObjectInfo {
    var generator = SystemRandomNumberGenerator()
    var header = ValueHeader(
      key: key, etag: (generator.next(), generator.next()), expires: request.expires,
      contentType: request.contentType)
    header.size = try await write.fill(
      from: LengthCheckedSource(source, request), headerLength: header.length,
      length: request.length)
    header.modified = clock.objectTime
    if Task.isCancelled { throw .cancelled }
    let (file, isPublished) = try await FileThreadPool.io.run {
      [files, header] () throws(ObjectStoreError) in
      let file = try write.finish(header)
      if header.expires != nil { try files.markExpiring() }
      return (file, try files.publish(file, as: key, if: request.condition))
    }
    if !isPublished {
      try await retryWhileLocked { [files] () throws(ObjectStoreError) in
        try files.publish(file, as: key, if: request.condition)
      }
    }
    await enforceSizeLimit()
    return header.info
  }

  /// Repeats `change` after short random delays while another process holds the key's lock.
  ///
  /// - Throws: `busy` after the lock timeout, or the error of `change`.
  private func retryWhileLocked(
    _ change: @escaping @Sendable () throws(ObjectStoreError) -> Bool
  ) async throws(ObjectStoreError) {
    let deadline = ContinuousClock.now + configuration.lockTimeout
    while try await !FileThreadPool.io.run(change) {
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

  // MARK: Expiry and eviction

  /// Periodically removes expired values and orphaned files, and enforces the size limit.
  package func run() async throws {
    await cancelWhenGracefulShutdown {
      repeat {
        await self.sweepAndLog()
        await self.enforceSizeLimit()
      } while (try? await Task.sleep(for: self.configuration.sweepInterval)) != nil
    }
  }

  /// Removes expired values and orphaned files once, and returns the number of removed values.
  @discardableResult
  package func sweep() async throws(ObjectStoreError) -> Int {
    let outcome = try await FileThreadPool.scans.runCancellable {
      [files] (cancellation) throws(ObjectStoreError) in
      try withStoreError("cannot remove orphaned temporary files") { () throws(FileError) in
        try files.directory.removeOrphanedFiles()
      }
      // Skip the scan if no value ever had an expiry.
      guard files.mayExpire else { return FileSweep.Outcome() }
      var sweep = FileSweep(files, cancellation)
      return try sweep.run()
    }
    if outcome.corrupt > 0 {
      logger.error("the sweep found corrupt files", metadata: ["count": "\(outcome.corrupt)"])
    }
    if let firstError = outcome.firstError {
      logger.warning(
        "the sweep could not read some files",
        metadata: ["count": "\(outcome.unreadable)", "reason": "\(firstError)"])
    }
    if outcome.removed > 0 {
      logger.debug("expired values were removed", metadata: ["count": "\(outcome.removed)"])
    }
    return outcome.removed
  }

  private func sweepAndLog() async {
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

  /// Marks a value as recently used, if the store has a size limit.
  private func recordUse(of key: ObjectKey) async {
    guard let evictor = files.evictor else { return }
    await FileThreadPool.io.runForResult { () throws(ObjectStoreError) in
      evictor.touch(ValuePath(key))
    }
  }

  /// Evicts values until the store is within its size limit. A failure is logged, and the next
  /// write tries again.
  private func enforceSizeLimit() async {
    guard let evictor = files.evictor else { return }
    do throws(ObjectStoreError) {
      try await FileThreadPool.eviction.runCancellable { (cancellation) throws(ObjectStoreError) in
        try evictor.trim(cancellation)
      }
    } catch {
      if error.kind == .cancelled { return }
      logger.error("cannot enforce the size limit", metadata: ["reason": "\(error)"])
    }
  }
}

/// The result of reading a file. Unlike ``ReadResult``, it can be returned from a pool thread.
private enum FileReadResult: Sendable {
  /// A range that has been read completely.
  case small(ObjectInfo, ReadPart, ByteBuffer)
  case large(ObjectInfo, ReadPart, ValueFile)
  case other(HeadResult)

  /// Returns nil if `blocking` is false and the read would block.
  init?(
    _ key: ObjectKey, _ request: ReadRequest, from files: BlockingFileStore, blocking: Bool
  ) throws(ObjectStoreError) {
    let file: ValueFile?
    switch try files.open(key, blocking: blocking) {
    case .wouldBlock: return nil
    case .missing: file = nil
    case .value(let open): file = open.header.isExpired(at: files.clock.objectTime) ? nil : open
    }
    let result = request.evaluate(against: file?.header.info)
    guard let file, case .content(let info, let part) = result else {
      self = .other(result)
      return
    }
    let range = part.range(of: info)
    guard range.count <= ValueFile.smallSize else {
      self = .large(info, part, file)
      return
    }
    guard let bytes = try file.read(range, blocking: blocking) else { return nil }
    self = .small(info, part, bytes)
  }

  var hasValue: Bool {
    if case .other(.missing) = self { false } else { true }
  }

  func readResult(of key: ObjectKey) -> ReadResult {
    switch self {
    case .small(let info, let part, let bytes):
      .content(info, part, FileContent(key, first: bytes))
    case .large(let info, let part, let file):
      .content(info, part, file.content(part.range(of: info)))
    case .other(let result): ReadResult(withoutContent: result)
    }
  }
}
