import Core
import Logging
import Synchronization

/// Locks on keys that all replicas respect, for servers whose own preconditions do not make
/// concurrent changes safe. See ``S3Capabilities/needsLocks``.
///
/// The protocol needs no conditional request, only listings that show every completed write. A
/// replica writes a lock record and then lists the records. It holds the lock if it sees no other
/// record for the key: of two replicas, the later writer always sees the earlier one. In a conflict
/// the newer request withdraws its record and tries again, so none starves. This is the algorithm
/// of Burns and Lynch ("Bounds on Shared Memory for Mutual Exclusion", 1993), with age as the
/// priority.
///
/// A record expires, so that a crash blocks its key only for a while. The holder stops well before
/// that, which allows for clock skew and for requests in flight. A living replica releases its own
/// abandoned records sooner, unless their change is unanswered and may still take effect.
final class S3BucketLocks: Sendable {
  private typealias Record = S3RecordDirectory.Record

  /// How long a record is valid.
  private static let lifetimeSeconds: Int64 = 60
  /// How long after writing its record a replica may wait, and may work.
  private static let waitLimit = Duration.seconds(5)
  private static let workLimit = Duration.seconds(30)
  private static let backoff = Backoff(.milliseconds(4) ... .milliseconds(250), jitter: 0.5...1)

  private let bucket: S3Bucket
  private let records: S3RecordDirectory
  /// Bounds the records of this process, and with them the size of each listing.
  private let permits = AsyncSemaphore(concurrency: 64)
  /// The records of ended requests that may be in the bucket, or may still arrive there.
  private let abandoned = Mutex<[Record: UnansweredChange]>([:])

  init(_ bucket: S3Bucket) {
    self.bucket = bucket
    records = S3RecordDirectory("locks", in: bucket)
  }

  /// Runs `body`, which changes `key`, under the lock if the server needs one. On servers that
  /// cannot hold both `a` and `a/b`, the lock also covers the keys above and below it.
  ///
  /// - Parameters:
  ///   - key: The key to lock.
  ///   - capabilities: The server's capabilities.
  ///   - isDelete: Whether to go on if the server is too full for a lock record.
  ///   - isRequired: Whether the change has a condition that only a lock can check. It then fails
  ///     if the credentials do not permit locks. Otherwise, data that can be rebuilt takes none.
  ///   - onEveryServer: Whether to lock even if the server checks all preconditions. Those compare
  ///     only ETags, which a write of the same content does not change.
  ///   - body: The change.
  /// - Throws: `unavailable` while an earlier change of this replica is unanswered, `unsupported`,
  ///   `cancelled`, or the error of `body`.
  func withLock<Value: Sendable>(
    _ key: ObjectKey, _ capabilities: S3Capabilities, isDelete: Bool, isRequired: Bool,
    onEveryServer: Bool = false,
    _ body: @escaping @Sendable () async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    if !isRequired, bucket.configuration.rebuildableKeys.contains(key) { return try await body() }
    guard capabilities.needsLocks || onEveryServer, capabilities.mayKeepRecords else {
      if isRequired, !capabilities.isFull { throw Self.notPermitted }
      return try await body()
    }
    let subject = S3RecordDirectory.subject(of: key.segments)
    let scope =
      capabilities.nestedKeys
      ? subject + "_" : S3RecordDirectory.subject(of: key.segments.prefix(1))
    let ticket = UInt64(SystemTime().unixMilliseconds).hexString
    var backoff = Self.backoff
    defer { ProgressTracker.current?.isPaused = false }
    while (try? await permits.acquire()) != nil {
      let record = Record(
        subject: subject, time: bucket.clock.objectTime + Self.lifetimeSeconds,
        rest: ticket + ETag.random().text)
      let outcome = await attempt(record, scope: scope, isDelete: isDelete, body)
      permits.release()
      if let value = try outcome.get() { return value }
      try? await Task.sleep(for: backoff.next())
    }
    throw .cancelled
  }

  /// Deletes this replica's abandoned records, which block other replicas, until the task is cancelled.
  func releaseAbandonedRecords() async {
    while (try? await Task.sleep(for: .seconds(1))) != nil {
      let now = bucket.clock.objectTime
      let own = abandoned.withLock { abandoned in
        abandoned = abandoned.filter { $0.key.time > now }
        return abandoned
      }
      guard !own.isEmpty else { continue }
      // After a failure, the next round tries again.
      try? await withDeadline(.now + Self.waitLimit) { [records] in
        for record in try await records.unexpired(prefix: "", at: now) {
          await own[record]?.verify()
          if own[record]?.isPending == false { try await records.delete(record) }
        }
      }
    }
  }

  func deleteExpiredRecords() async throws(ObjectStoreError) {
    try await records.deleteExpired(at: bucket.clock.objectTime - Self.lifetimeSeconds)
  }

  /// Returns nil, without running `body`, if another request has the lock or is first in the queue.
  private func attempt<Value: Sendable>(
    _ record: Record, scope: String, isDelete: Bool,
    _ body: @escaping @Sendable () async throws(ObjectStoreError) -> Value
  ) async -> Result<Value?, ObjectStoreError> {
    let start = ContinuousClock.now
    let change = UnansweredChange()
    var stored: S3Response?
    do throws(ObjectStoreError) {
      stored = try await repeatingRefusal { () async throws(ObjectStoreError) in
        try await records.put(record)
      }
    } catch {
      if error.mayHaveRun { abandoned.withLock { $0[record] = change } }
      // A full server must accept deletes, and refuses the records of the writes that would conflict.
      guard error.kind == .full, isDelete else { return .failure(error.withoutEffect) }
      change.isInBucket = false
    }
    var outcome = Result<Value?, ObjectStoreError>.success(nil)
    do throws(ObjectStoreError) {
      let progress = ProgressTracker.current
      progress?.isPaused = true
      if try await waitUntilAlone(
        record, isStored: stored != nil, scope: scope, until: start + Self.waitLimit)
      {
        progress?.isPaused = false
        progress?.record()
        outcome = .success(try await Self.run(body, until: start + Self.workLimit, change))
      }
    } catch {
      outcome = .failure(error)
    }
    if let stored { await release(record, stored, after: change) }
    return outcome
  }

  private func waitUntilAlone(
    _ record: Record, isStored: Bool, scope: String, until limit: ContinuousClock.Instant
  ) async throws(ObjectStoreError) -> Bool {
    var backoff = Self.backoff
    while true {
      let now = bucket.clock.objectTime
      let all: [Record]
      do throws(ObjectStoreError) {
        all = try await repeatingRefusal { () async throws(ObjectStoreError) in
          try await records.unexpired(prefix: scope, at: now)
        }
      } catch {
        throw error.withoutEffect
      }
      var rivals: [Record] = []
      for other in all where other != record {
        guard other.subject.hasPrefix(record.subject) || record.subject.hasPrefix(other.subject)
        else { continue }
        let change = abandoned.withLock { $0[other] }
        await change?.verify()
        if change == nil { rivals.append(other) }
        // Another replica keeps a record beyond its work only for such a change, or because it has died.
        let secondsLeft = other.time - now
        if change?.isPending ?? (.seconds(Self.lifetimeSeconds - secondsLeft) > Self.workLimit) {
          throw Self.unanswered(forSeconds: secondsLeft)
        }
      }
      // A listing that is cut off, or lacks this record, proves nothing.
      if rivals.isEmpty {
        return all.count < ListRequest.maximumLimit && all.contains(record) == isStored
      }
      guard rivals.allSatisfy({ record.rest < $0.rest }), ContinuousClock.now < limit else {
        return false
      }
      try? await Task.sleep(for: backoff.next())
    }
  }

  /// Repeats a refused request on the records once, because the probe has shown that it is permitted.
  /// MinIO removes their directory with the last record, which can fail a concurrent request
  /// (https://github.com/minio/minio/issues/15157).
  private func repeatingRefusal<Value>(
    _ request: () async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value {
    do throws(ObjectStoreError) {
      return try await request()
    } catch  where error.kind == .denied {
      bucket.logger.warning("S3 refused a request for a lock", metadata: ["reason": "\(error)"])
      return try await request()
    }
  }

  private static func run<Value: Sendable>(
    _ body: @escaping @Sendable () async throws(ObjectStoreError) -> Value,
    until limit: ContinuousClock.Instant, _ change: UnansweredChange
  ) async throws(ObjectStoreError) -> Value {
    guard ContinuousClock.now < limit else {
      throw ObjectStoreError(.unavailable, "the S3 server was too slow to lock the key")
    }
    // After a cancellation, only the body knows whether its change was sent.
    let outcome = Observed<Result<Value, any Error>>(.failure(ObjectStoreError.cancelled))
    try? await withDeadline(limit) {
      do {
        let value = try await UnansweredChange.$current.withValue(change) { try await body() }
        outcome.update { $0 = .success(value) }
      } catch {
        outcome.update { $0 = .failure(error) }
      }
    }
    do {
      return try outcome.current.get()
    } catch {
      let error = error as? ObjectStoreError ?? .cancelled
      guard error.kind == .cancelled, !Task.isCancelled else { throw error }
      throw ObjectStoreError(
        .unavailable, "the S3 server took more than \(workLimit) for a change",
        mayHaveRun: error.mayHaveRun)
    }
  }

  /// - Parameter stored: The response to the record's write.
  private func release(_ record: Record, _ stored: S3Response, after change: UnansweredChange) async
  {
    // A request that may still reach the server must not overlap the next holder's.
    if change.isPending {
      bucket.logger.warning(
        "a change has no certain outcome at S3; its key is locked for up to a minute")
    } else if case .success = await cleanUp({ [records] in
      try await records.delete(record, version: stored.header("x-amz-version-id"))
    }), !stored.mayHaveRunBefore {
      return
    }
    abandoned.withLock { $0[record] = change }
  }

  private static func unanswered(forSeconds seconds: Int64) -> ObjectStoreError {
    var error = ObjectStoreError(
      .busy, "an earlier change of the key has no certain outcome, and may still reach S3")
    error.retryAfter = Int(min(seconds, lifetimeSeconds)) + 1
    return error
  }

  private static var notPermitted: ObjectStoreError {
    ObjectStoreError(
      .unsupported,
      "this S3 server cannot check the condition safely, unless http-kvs may write, list and "
        + "delete names that begin with \(S3ObjectStore.reservedPrefix)")
  }
}
