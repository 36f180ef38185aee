package import Core
import NIOCore
import ServiceLifecycle
import Synchronization

/// An in-memory store with the same semantics as the persistent ones, for tests and experiments.
package final class MemoryObjectStore: ObjectStore {
  private struct Value {
    var info: ObjectInfo
    var bytes: ByteBuffer
  }

  private struct State {
    var values: [ObjectKey: Value] = [:]
    /// The total size of all values and of the writes in progress.
    var bytes = 0

    func info(_ key: ObjectKey, at now: Int64) -> ObjectInfo? {
      values[key].flatMap { $0.info.isExpired(at: now) ? nil : $0.info }
    }

    mutating func remove(_ key: ObjectKey) {
      if let value = values.removeValue(forKey: key) { bytes -= value.info.size }
    }
  }

  private let maximumBytes: Int
  private let sweepInterval: Duration
  private let clock: any TimeSource
  private let state = Mutex(State())

  /// - Parameters:
  ///   - maximumBytes: The capacity, which is capped at 2 GiB. A write beyond it throws `full`.
  ///   - sweepInterval: The interval between removals of expired values.
  package init(
    maximumBytes: Int = 1 << 30, sweepInterval: Duration = .seconds(30),
    clock: any TimeSource = SystemTime()
  ) {
    // A `ByteBuffer` holds less than 4 GiB.
    self.maximumBytes = min(maximumBytes, 2 << 30)
    self.sweepInterval = sweepInterval
    self.clock = clock
  }

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    if Task.isCancelled { throw ObjectStoreError.cancelled }
    let now = clock.objectTime
    let value = state.withLock { state in
      state.info(key, at: now) == nil ? nil : state.values[key]
    }
    guard let value else {
      return try await use(ReadResult(withoutContent: request.evaluate(against: nil)))
    }
    return try await use(ReadResult(of: value.bytes, value.info, request))
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    if Task.isCancelled { throw .cancelled }
    let now = clock.objectTime
    return request.evaluate(against: state.withLock { $0.info(key, at: now) })
  }

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    try check(request.condition, for: key)
    var bytes = ByteBuffer()
    var isStored = false
    defer { if !isStored { release(bytes.readableBytes) } }
    var body = LengthCheckedSource(source, request)
    while var next = try await body.next() {
      try reserve(next.readableBytes)
      bytes.writeBuffer(&next)
    }
    if Task.isCancelled { throw .cancelled }
    let now = clock.objectTime
    let info = request.info(size: bytes.readableBytes, etag: .random(), at: now)
    let value = Value(info: info, bytes: bytes)
    isStored = state.withLock { state in
      guard request.condition.holds(for: state.info(key, at: now)) else { return false }
      state.remove(key)
      state.values[key] = value
      return true
    }
    if !isStored { throw .conditionFailed(request.condition) }
    return info
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    if Task.isCancelled { throw .cancelled }
    let now = clock.objectTime
    let isSatisfied = state.withLock { state in
      guard condition.holds(for: state.info(key, at: now)) else { return false }
      state.remove(key)
      return true
    }
    if !isSatisfied { throw .conditionFailed(condition) }
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    if Task.isCancelled { throw .cancelled }
    let now = clock.objectTime
    let prefix = Array(request.prefix.utf8)
    let infos = state.withLock { state in
      state.values.compactMap { key, value in
        value.info.isExpired(at: now) || !key.text.utf8.starts(with: prefix)
          ? nil : (key: key, info: value.info)
      }
    }
    var page = ListPageBuilder(request)
    for (key, info) in infos.sorted(by: { $0.key < $1.key })
    where page.position.isBefore(Array(key.text.utf8)) {
      guard page.add(ListedObject(key, info)) else { break }
    }
    return page.page
  }

  package func check() async throws(ObjectStoreError) {}

  package func run() async throws {
    await cancelWhenGracefulShutdown {
      while (try? await Task.sleep(for: self.sweepInterval)) != nil { self.sweep() }
    }
  }

  /// Removes expired values.
  func sweep() {
    let now = clock.objectTime
    state.withLock { state in
      for (key, value) in state.values where value.info.isExpired(at: now) { state.remove(key) }
    }
  }

  private func check(_ condition: WriteCondition, for key: ObjectKey) throws(ObjectStoreError) {
    let now = clock.objectTime
    let isSatisfied = state.withLock { condition.holds(for: $0.info(key, at: now)) }
    if !isSatisfied { throw .conditionFailed(condition) }
  }

  private func reserve(_ count: Int) throws(ObjectStoreError) {
    let isReserved = state.withLock { state in
      guard count <= maximumBytes - state.bytes else { return false }
      state.bytes += count
      return true
    }
    if !isReserved {
      throw ObjectStoreError(.full, "the in-memory store holds at most \(maximumBytes) bytes")
    }
  }

  private func release(_ count: Int) { state.withLock { $0.bytes -= count } }
}
