import NIOCore
import Synchronization

/// Limits the memory that all uploads together use to buffer parts.
///
/// A part reserves memory as its bytes arrive, so a slow client holds at most twice what it has
/// sent. Parts that hold some memory and wait for more could deadlock. To prevent that, one part
/// has priority: enough memory always stays free for it to grow to its full size. When it is
/// released, the next part that reserves memory gets the priority.
final class PartMemoryPool: Sendable {
  private struct State {
    let partBytes: Int
    var free: Int
    /// The bytes that each part has reserved.
    var reserved: [ObjectIdentifier: Int] = [:]
    var priorityPart: ObjectIdentifier?
    /// The parts that wait for more bytes, oldest first.
    var waiters: [(part: ObjectIdentifier, bytes: Int, wakeup: OneShotSignal)] = []

    /// Reserves more bytes, unless that leaves too few for the priority part.
    mutating func reserve(_ bytes: Int, for part: ObjectIdentifier) -> Bool {
      let priority = priorityPart ?? part
      let headroom = priority == part ? 0 : partBytes - reserved[priority, default: 0]
      guard free - bytes >= max(0, headroom) else { return false }
      priorityPart = priority
      free -= bytes
      reserved[part, default: 0] += bytes
      return true
    }

    mutating func wakeWaiters() {
      let queued = waiters
      waiters = []
      for waiter in queued {
        if reserve(waiter.bytes, for: waiter.part) {
          waiter.wakeup.signal()
        } else {
          waiters.append(waiter)
        }
      }
    }
  }

  /// The size of the largest part that can grow in steps. A larger one reserves everything at once.
  let partBytes: Int
  private let size: Int
  private let timeout: Duration
  private let state: Mutex<State>

  /// Creates a pool of `size` bytes, but at least `partBytes`. A part waits at most `timeout`.
  init(size: Int, partBytes: Int, timeout: Duration) {
    self.size = max(size, partBytes)
    self.partBytes = partBytes
    self.timeout = timeout
    state = Mutex(State(partBytes: partBytes, free: self.size))
  }

  /// The bytes that are not reserved.
  var free: Int { state.withLock { $0.free } }

  /// Returns a buffer for one part. Its initial `bytes` need no reservation.
  func makeBuffer(_ bytes: ByteBuffer = ByteBuffer()) -> PartBuffer { PartBuffer(self, bytes) }

  fileprivate func grow(_ part: ObjectIdentifier, to bytes: Int) async throws(ObjectStoreError) {
    let wakeup = state.withLock { state -> OneShotSignal? in
      let missing = min(bytes, size) - state.reserved[part, default: 0]
      if missing <= 0 || state.reserve(missing, for: part) { return nil }
      let wakeup = OneShotSignal()
      state.waiters.append((part, missing, wakeup))
      return wakeup
    }
    guard let wakeup else { return }
    await wakeup.wait(timeout: timeout)
    let isGranted = state.withLock { state in
      guard let index = state.waiters.firstIndex(where: { $0.part == part }) else { return true }
      state.waiters.remove(at: index)
      return false
    }
    if isGranted { return }
    if Task.isCancelled { throw .cancelled }
    throw ObjectStoreError(.busy, "too many concurrent uploads to S3: no part memory is free")
  }

  fileprivate func release(_ part: ObjectIdentifier) {
    state.withLock { state in
      guard let bytes = state.reserved.removeValue(forKey: part) else { return }
      state.free += bytes
      if state.priorityPart == part { state.priorityPart = nil }
      state.wakeWaiters()
    }
  }
}

/// The bytes of one part of an upload, and their memory reservation. One task uses it at a time.
///
/// Closing it frees the bytes together with the reservation, even if a finished task still holds a
/// reference to the buffer.
final class PartBuffer: Sendable {
  private let memory: PartMemoryPool
  private let state: Mutex<ByteBuffer>

  fileprivate init(_ memory: PartMemoryPool, _ bytes: ByteBuffer) {
    self.memory = memory
    state = Mutex(bytes)
  }

  deinit { close() }

  /// Empty after ``close()``.
  var bytes: ByteBuffer { state.withLock { $0 } }

  /// Waits until `bytes` are reserved in total.
  ///
  /// - Throws: `busy` after the pool's timeout, or `cancelled`.
  func grow(to bytes: Int) async throws(ObjectStoreError) {
    try await memory.grow(ObjectIdentifier(self), to: bytes)
  }

  /// Frees the bytes and releases the reservation. Repeated calls do nothing.
  func close() {
    state.withLock { $0 = ByteBuffer() }
    memory.release(ObjectIdentifier(self))
  }

  /// Reads until the buffer holds `size` bytes or the source ends, and reserves memory on the way.
  ///
  /// - Returns: Whether more bytes may follow.
  func fill(
    upTo size: Int, from source: inout LengthCheckedSource
  ) async throws(ObjectStoreError) -> Bool {
    var buffer = state.withLock { state in
      defer { state = ByteBuffer() }
      return state
    }
    // Untouched pages are not resident, so this does not count against the pool.
    buffer.reserveCapacity(size)
    var hasMore = true
    while hasMore, buffer.readableBytes < size {
      // The pool's deadlock prevention does not cover oversized parts, so they grow in one step.
      let goal =
        size > memory.partBytes ? size : min(size, max(2 * buffer.readableBytes, 128 << 10))
      try await grow(to: goal)
      hasMore = try await source.fill(&buffer, upTo: goal)
    }
    state.withLock { $0 = buffer }
    return hasMore
  }
}
