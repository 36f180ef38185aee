package import NIOCore
package import ServiceLifecycle

/// The storage backend of http-kvs (S3, files or memory), with atomic writes and consistent reads.
///
/// Values are streamed in both directions, with only a few buffers in memory. Each successful call
/// to the disk or the network is reported to `ProgressTracker.current`, whose owner sets the deadline. If
/// the task is cancelled, methods throw `cancelled`, or the error of the caller's closure.
///
/// An expired value counts as missing for reads, listings and preconditions. A value that cannot be
/// read never does: it is listed, reading it throws, and it can be replaced or deleted.
///
/// The store must run as a service while it is in use, for background work such as removing expired
/// values. On graceful shutdown, stop it after the requests in flight have finished.
package protocol ObjectStore: Service {
  /// Reads a value, or a range of it.
  ///
  /// - Parameters:
  ///   - key: The key to read.
  ///   - request: The range and the preconditions.
  ///   - use: Receives the result. The content is valid only inside the closure, and need not be
  ///     read.
  /// - Throws: ``ObjectStoreError`` before `use` is called, or the error of `use`.
  func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result

  /// Returns the result of ``read(_:_:_:)`` without the content.
  func head(_ key: ObjectKey, _ request: ReadRequest) async throws(ObjectStoreError) -> HeadResult

  /// Stores a value atomically. Returns once the value is durable and visible to all readers.
  func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo

  /// Deletes a value. A missing key is not an error unless `condition` requires a value.
  func delete(_ key: ObjectKey, if condition: WriteCondition) async throws(ObjectStoreError)

  /// Drops what this process remembers of the keys with a prefix, which another may have deleted.
  func dropCopies(below prefix: String) async

  /// Returns one page of keys, in byte order.
  func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage

  /// Adds the keys below a directory, at any depth, to an empty collector until that is over its
  /// limit. The work grows with the limit, and not with the directory.
  ///
  /// - Parameter directory: A prefix that ends with a slash.
  func collectKeys(
    below directory: String, into keys: KeyCollector
  ) async throws(ObjectStoreError) -> KeyCollector

  /// Checks the store's health, and throws if it is not usable.
  func check() async throws(ObjectStoreError)
}

extension ObjectStore {
  package func dropCopies(below prefix: String) async {}

  package func collectKeys(
    below directory: String, into keys: KeyCollector
  ) async throws(ObjectStoreError) -> KeyCollector {
    var keys = keys
    var request = ListRequest(prefix: directory)
    repeat {
      request.limit = keys.pageSize
      let page = try await list(request)
      for entry in page.entries { keys.add(entry.name) }
      request.after = page.next
    } while request.after != nil && !keys.isOverLimit
    return keys
  }

  /// Returns a value's metadata as a listing would show it, also if the value cannot be read.
  package func listedInfo(
    of key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> ObjectInfo? {
    do throws(ObjectStoreError) {
      return try await head(key, request).info
    } catch  where error.isUnreadableValue {
      return .unreadable
    }
  }

  /// Deletes a value if the condition holds, and otherwise does nothing.
  package func delete(_ key: ObjectKey, onlyIf condition: WriteCondition)
    async throws(ObjectStoreError)
  {
    do throws(ObjectStoreError) {
      try await delete(key, if: condition)
    } catch {
      guard error.kind == .conditionFailed else { throw error }
    }
  }

  /// Throws `unsupported` if the store cannot delete a key conditionally. Changes nothing.
  package func checkConditionalDelete(of key: ObjectKey) async throws(ObjectStoreError) {
    try await delete(key, onlyIf: .matches(.oneOf([])))
  }
}

/// The streamed content of a value.
package protocol ObjectContent: AnyObject {
  /// Returns the next non-empty chunk, or nil after the whole requested range.
  ///
  /// - Throws: If the remaining bytes of this version cannot be read.
  func next() async throws(ObjectStoreError) -> ByteBuffer?
}

extension ObjectContent {
  /// The remaining bytes as the source of a write. An error of the read becomes that write's
  /// `cause`.
  package var source: any ObjectSource { ContentSource(self) }

  /// Returns the remaining bytes. The caller must know that they are few.
  package func collect() async throws(ObjectStoreError) -> ByteBuffer {
    var bytes = ByteBuffer()
    while var chunk = try await next() { bytes.writeBuffer(&chunk) }
    return bytes
  }
}

private final class ContentSource: ObjectSource {
  private let content: any ObjectContent

  init(_ content: any ObjectContent) { self.content = content }

  func next() async throws -> ByteBuffer? { try await content.next() }
}

/// The streamed body of a write.
package protocol ObjectSource: AnyObject {
  /// Returns the next chunk, or nil at the end. Throwing aborts the write.
  func next() async throws -> ByteBuffer?
}
