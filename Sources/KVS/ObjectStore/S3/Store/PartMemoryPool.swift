import NIOCore
import Synchronization

/// Limits the memory that all uploads to S3 use together. A large value is sent as an S3 multipart
/// upload, and each piece ("part") is held in a ``PartBuffer`` so that its request can be retried.
///
/// A buffer reserves memory as its bytes arrive, so a slow client holds at most twice what it has
/// sent. Buffers that hold some memory and wait for more could deadlock. To prevent that, one
/// buffer has priority: enough memory always stays free for it to grow to its full size. When it is
/// released, the next buffer that reserves memory gets the priority.
final class PartMemoryPool: Sendable {
  private struct State {
    let partBytes: Int
    var free: Int
    /// The bytes that each buffer has reserved.
    var reservedBytes: [ObjectIdentifier: Int] = [:]
    var priorityBufferID: ObjectIdentifier?
    /// The buffers that wait for more bytes, oldest first.
    var waiters: [(bufferID: ObjectIdentifier, bytes: Int, wakeup: OneShotSignal)] = []

    /// Reserves more bytes, unless that leaves too few for the buffer that has priority.
    mutating func reserve(_ bytes: Int, for bufferID: ObjectIdentifier) -> Bool {
      let priorityID = priorityBufferID ?? bufferID
      let headroom = priorityID == bufferID ? 0 : partBytes - reservedBytes[priorityID, default: 0]
      guard free - bytes >= max(0, headroom) else { return false }
      priorityBufferID = priorityID
      free -= bytes
      reservedBytes[bufferID, default: 0] += bytes
      return true
    }

    mutating func wakeWaiters() {
      let queued = waiters
      waiters = []
      for waiter in queued {
        if reserve(waiter.bytes, for: waiter.bufferID) {
          waiter.wakeup.signal()
        } else {
          waiters.append(waiter)
        }
      }
    }
  }

  /// The normal size of a full buffer. A larger one reserves all its memory at once, not in steps.
  let partBytes: Int
  private let size: Int
  private let timeout: Duration
  private let state: Mutex<State>

  /// Creates a pool of `size` bytes, but at least `partBytes`. A buffer waits at most `timeout`.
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

  fileprivate func grow(_ bufferID: ObjectIdentifier, to bytes: Int) async throws(ObjectStoreError)
  {
    let wakeup = state.withLock { state -> OneShotSignal? in
      let additionalBytes = min(bytes, size) - state.reservedBytes[bufferID, default: 0]
      if additionalBytes <= 0 || state.reserve(additionalBytes, for: bufferID) { return nil }
      let wakeup = OneShotSignal()
      state.waiters.append((bufferID, additionalBytes, wakeup))
      return wakeup
    }
    guard let wakeup else { return }
    await wakeup.wait(timeout: timeout)
    let isGranted = state.withLock { state in
      guard let index = state.waiters.firstIndex(where: { $0.bufferID == bufferID }) else {
        return true
      }
      state.waiters.remove(at: index)
      return false
    }
    if isGranted { return }
    if Task.isCancelled { throw .cancelled }
    throw ObjectStoreError(.busy, "too many concurrent uploads to S3: no part memory is free")
  }

  fileprivate func release(_ bufferID: ObjectIdentifier) {
    state.withLock { state in
      guard let bytes = state.reservedBytes.removeValue(forKey: bufferID) else { return }
      state.free += bytes
      if state.priorityBufferID == bufferID { state.priorityBufferID = nil }
      state.wakeWaiters()
    }
  }
}

/// The bytes of one part of an upload, and their memory reservation. One task uses it at a time.
///
/// Closing it frees the bytes together with the reservation, even if a finished task still holds a
/// reference to the buffer.
final class PartBuffer: Sendable {
  private let pool: PartMemoryPool
  private let state: Mutex<ByteBuffer>

  fileprivate init(_ pool: PartMemoryPool, _ bytes: ByteBuffer) {
    self.pool = pool
    state = Mutex(bytes)
  }

  deinit { close() }

  /// Empty after ``close()``.
  var bytes: ByteBuffer { state.withLock { $0 } }

  /// Waits until `bytes` are reserved in total.
  ///
  /// - Throws: `busy` after the pool's timeout, or `cancelled`.
  func grow(to bytes: Int) async throws(ObjectStoreError) {
    try await pool.grow(ObjectIdentifier(self), to: bytes)
  }

  /// Frees the bytes and releases the reservation. Repeated calls do nothing.
  func close() {
    state.withLock { $0 = ByteBuffer() }
    pool.release(ObjectIdentifier(self))
  }

  /// Reads from the client's request body until the buffer holds `size` bytes or the body ends, and
  /// reserves memory on the way.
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
      let targetSize =
        size > pool.partBytes ? size : min(size, max(2 * buffer.readableBytes, 128 << 10))
      try await grow(to: targetSize)
      hasMore = try await source.fill(&buffer, upTo: targetSize)
    }
    state.withLock { $0 = buffer }
    return hasMore
  }
}
