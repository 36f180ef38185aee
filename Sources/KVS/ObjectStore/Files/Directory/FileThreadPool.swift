import NIOCore
import NIOPosix
import Synchronization

/// A thread pool for blocking file operations, which must not run on an event loop.
///
/// A request submits one operation at a time, so the number of requests bounds the queue.
struct FileThreadPool: Sendable {
  /// For reads and writes. NIO's shared pool has one thread per core, which is too few for
  /// operations that only wait for the disk, and concurrent syncs share their cost.
  static let io = FileThreadPool(count: 16)
  /// For directory scans, which are slow and need memory, and must not starve reads and writes.
  static let scans = FileThreadPool(count: 2)
  /// For evictions, which writes wait for and which must not queue behind listings.
  static let eviction = FileThreadPool(count: 1)

  // The pool is never shut down.
  private let pool: NIOThreadPool

  private init(count: Int) {
    pool = NIOThreadPool(numberOfThreads: count)
    pool.start()
  }

  /// Runs a blocking operation. It runs to completion even if the task is cancelled.
  func run<Value: Sendable>(
    _ call: @escaping @Sendable () throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    try await runForResult(call).get()
  }

  /// Like ``run(_:)``, but returns the error instead of throwing it.
  @discardableResult
  func runForResult<Value: Sendable>(
    _ call: @escaping @Sendable () throws(ObjectStoreError) -> Value
  ) async -> Result<Value, ObjectStoreError> {
    await withCheckedContinuation { continuation in
      pool.submit { _ in continuation.resume(returning: Result(catching: call)) }
    }
  }

  /// Runs a blocking operation without waiting for it.
  func submit(_ call: @escaping @Sendable () -> Void) { pool.submit { _ in call() } }

  /// Runs a blocking operation that polls a flag to notice the task's cancellation.
  func runCancellable<Value: Sendable>(
    _ call: @escaping @Sendable (CancellationFlag) throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    let cancellation = CancellationFlag()
    let result: Result<Value, ObjectStoreError> = await withTaskCancellationHandler {
      await runForResult { () throws(ObjectStoreError) in
        try cancellation.check()
        return try call(cancellation)
      }
    } onCancel: {
      cancellation.cancel()
    }
    return try result.get()
  }
}

/// Passes a task's cancellation to code that runs on a pool thread.
final class CancellationFlag: Sendable {
  private let isCancelled = Atomic(false)

  func cancel() { isCancelled.store(true, ordering: .relaxed) }

  /// Throws `cancelled` if the flag is set.
  func check() throws(ObjectStoreError) {
    if isCancelled.load(ordering: .relaxed) { throw .cancelled }
  }
}
