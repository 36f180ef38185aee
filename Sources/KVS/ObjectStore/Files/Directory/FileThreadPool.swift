import Core
import NIOCore
import NIOPosix
import Synchronization

/// A thread pool for blocking file operations, which must not run on an event loop.
///
/// A caller stops waiting for an operation that hangs. Further ones then fail at once until any
/// operation ends, which bounds the queue.
final class FileThreadPool: Sendable {
  /// A frozen disk can still be read, so reads have their own threads. One bad file must not stop them.
  static let reads = FileThreadPool(count: 16, maximumHangs: 16)
  /// NIO's shared pool has one thread per core, which is too few for operations that only wait for
  /// the disk, and concurrent syncs share their cost.
  static let writes = FileThreadPool(count: 16)
  /// For listings, which can be slow and need memory, and must not starve reads and writes.
  static let scans = FileThreadPool(count: 2, maximumHangs: 2)
  /// For passes over a whole store, which no listing may have to wait for.
  static let sweeps = FileThreadPool(count: 2, maximumHangs: 2)
  /// For evictions, which writes wait for and which must not queue behind listings.
  static let eviction = FileThreadPool(count: 1)
  /// For the health check or the repair of a directory, whose timeout must not fail other operations.
  static let checks = FileThreadPool(count: 1)
  /// For the ``ReadLog``.
  static let readTimes = FileThreadPool(count: 2)
  /// For closing deleted files, which frees their blocks.
  static let deletions = FileThreadPool(count: 1)
  /// For the temporary files of uploads to S3.
  static let parts = FileThreadPool(count: 4)
  /// For the checksums of uploads in memory, which no disk may hold up.
  static let hashes = FileThreadPool(count: System.coreCount)

  private struct State {
    var lastEnd = NIODeadline.distantPast
    /// The operations since then that their callers have given up.
    var hangs = 0
  }

  // The pool is never shut down.
  private let pool: NIOThreadPool
  private let maximumHangs: Int
  private let state = Mutex(State())

  init(count: Int, maximumHangs: Int = 1) {
    self.maximumHangs = maximumHangs
    pool = NIOThreadPool(numberOfThreads: count)
    pool.start()
  }

  /// Whether an operation has timed out since the last one ended.
  var hasHung: Bool { state.withLock { $0.hangs > 0 } }

  /// Runs a blocking operation, even if the task is cancelled.
  ///
  /// - Throws: The operation's error, or `unavailable` with a `DeadlineExceededError` as its cause.
  ///   An operation that has begun by then goes on.
  func run<Value: Sendable>(
    timeout: Duration = Timeouts.outage,
    _ call: @escaping @Sendable () throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    try await run(CancellationFlag(), timeout: timeout, call).get()
  }

  /// Runs a blocking operation that polls a flag to notice the task's cancellation. The timeout
  /// starts again with each poll.
  func runCancellable<Value: Sendable>(
    timeout: Duration = Timeouts.outage,
    _ call: @escaping @Sendable (CancellationFlag) throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    let flag = CancellationFlag()
    return try await withTaskCancellationHandler {
      await run(flag, timeout: timeout) { () throws(ObjectStoreError) in try call(flag) }
    } onCancel: {
      flag.cancel()
    }.get()
  }

  /// Runs an operation that may be repeated, and must not be left out. If the disk hangs, it runs later.
  func runEventually(timeout: Duration, _ call: @escaping @Sendable () -> Void) async {
    if (try? await run(timeout: timeout, call)) == nil { submit(call) }
  }

  /// Runs a blocking operation without waiting for it.
  func submit(_ call: @escaping @Sendable () -> Void) { pool.submit { _ in call() } }

  private func run<Value: Sendable>(
    _ flag: CancellationFlag, timeout: Duration,
    _ call: @escaping @Sendable () throws(ObjectStoreError) -> Value
  ) async -> Result<Value, ObjectStoreError> {
    let hung = ObjectStoreError(
      .unavailable, "the disk does not respond", cause: DeadlineExceededError())
    guard state.withLock({ $0.hangs < maximumHangs }) else { return .failure(hung) }
    let eventLoop = MultiThreadedEventLoopGroup.singleton.any()
    let outcome = eventLoop.makePromise(of: Result<Value, ObjectStoreError>.self)
    let request = ProgressTracker.current
    let interval = TimeAmount(timeout / 4)
    let timer = eventLoop.scheduleRepeatedTask(initialDelay: interval, delay: interval) {
      [self] _ in
      let last = flag.progress.last
      request?.record(at: last)
      guard last + TimeAmount(timeout) <= .now() else { return }
      flag.cancel()
      state.withLock { if $0.lastEnd < last { $0.hangs += 1 } }
      outcome.succeed(.failure(hung))
    }
    defer { timer.cancel() }
    pool.submit { [self] _ in
      let result = Result { () throws(ObjectStoreError) in
        try flag.check()
        return try call()
      }
      state.withLock { $0 = State(lastEnd: .now()) }
      if !flag.progress.isExpired { request?.record() }
      outcome.succeed(result)
    }
    return (try? await outcome.futureResult.get()) ?? .failure(hung)
  }
}
