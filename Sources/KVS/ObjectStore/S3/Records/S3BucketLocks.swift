import Core
import Logging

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
/// that, which allows for clock skew and for requests in flight.
struct S3BucketLocks: Sendable {
  private typealias Record = S3RecordDirectory.Record

  /// How long a record is valid.
  private static let lifetimeSeconds: Int64 = 60
  /// How long after writing its record a replica may wait, and may work.
  private static let waitLimit = Duration.seconds(5)
  private static let workLimit = Duration.seconds(45)
  private static let backoff = Backoff(.milliseconds(4) ... .milliseconds(250), jitter: 0.5...1)

  private let bucket: S3Bucket
  private let records: S3RecordDirectory
  /// Bounds the records of this process, and with them the size of each listing.
  private let permits = AsyncSemaphore(concurrency: 64)

  init(_ bucket: S3Bucket) {
    self.bucket = bucket
    records = S3RecordDirectory("locks", in: bucket)
  }

  /// Runs `body`, which changes `key`, under the lock if the server needs one. On servers that
  /// cannot hold both `a` and `a/b`, the lock also covers the keys above and below it.
  ///
  /// Under a lock, `body` is not cancelled with the caller.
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
  /// - Throws: `busy` if the lock stays taken, `unsupported`, or the error of `body`.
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
    let limit =
      ContinuousClock.now + bucket.configuration.retries.timeout + .seconds(Self.lifetimeSeconds)
    var backoff = Self.backoff
    while ContinuousClock.now < limit, (try? await permits.acquire(until: limit)) != nil {
      let record = Record(
        subject: subject, time: bucket.clock.objectTime + Self.lifetimeSeconds,
        rest: ticket + ETag.random().text)
      // A cancelled attempt would leave its record behind and block the key.
      let outcome = await withoutCancellation { () async throws(ObjectStoreError) in
        try await attempt(record, scope: scope, isDelete: isDelete, body)
      }
      permits.release()
      if let value = try outcome.get() { return value }
      guard (try? await Task.sleep(for: backoff.next())) != nil else { break }
    }
    if Task.isCancelled { throw .cancelled }
    throw ObjectStoreError(.busy, "another change of the key has not ended")
  }

  func deleteExpiredRecords() async throws(ObjectStoreError) {
    try await records.deleteExpired(at: bucket.clock.objectTime - Self.lifetimeSeconds)
  }

  /// Returns nil, without running `body`, if another request has the lock or is first in the queue.
  private func attempt<Value: Sendable>(
    _ record: Record, scope: String, isDelete: Bool,
    _ body: @escaping @Sendable () async throws(ObjectStoreError) -> Value
  ) async throws(ObjectStoreError) -> Value? {
    let start = ContinuousClock.now
    var version: String?
    var isStored = true
    var outcome = Result<Value?, ObjectStoreError>.success(nil)
    let hasUnconfirmedChange = Observed(false)
    do throws(ObjectStoreError) {
      do throws(ObjectStoreError) {
        version = try await repeatingRefusal { () async throws(ObjectStoreError) in
          try await records.put(record)
        }
      } catch {
        // A full server must accept deletes, and refuses the records of the writes that would
        // conflict.
        guard error.kind == .full, isDelete else { throw error.withoutEffect }
        isStored = false
      }
      if try await waitUntilAlone(
        record, isStored: isStored, scope: scope, until: start + Self.waitLimit)
      {
        outcome = .success(
          try await Self.run(body, until: start + Self.workLimit, hasUnconfirmedChange))
      }
    } catch {
      outcome = .failure(error)
    }
    // A request that may still reach the server must not overlap the next holder's.
    if hasUnconfirmedChange.current {
      bucket.logger.warning("a request to S3 got no response; its key stays locked for a minute")
    } else if isStored {
      await release(record, version: version)
    }
    return try outcome.get()
  }

  private func waitUntilAlone(
    _ record: Record, isStored: Bool, scope: String, until limit: ContinuousClock.Instant
  ) async throws(ObjectStoreError) -> Bool {
    var backoff = Self.backoff
    while true {
      let all: [Record]
      do throws(ObjectStoreError) {
        all = try await repeatingRefusal { () async throws(ObjectStoreError) in
          try await records.unexpired(prefix: scope, at: bucket.clock.objectTime)
        }
      } catch {
        throw error.withoutEffect
      }
      let rivals = all.filter {
        $0 != record
          && ($0.subject.hasPrefix(record.subject) || record.subject.hasPrefix($0.subject))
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
    until limit: ContinuousClock.Instant, _ hasUnconfirmedChange: Observed<Bool>
  ) async throws(ObjectStoreError) -> Value {
    guard ContinuousClock.now < limit else {
      throw ObjectStoreError(.unavailable, "the S3 server was too slow to lock the key")
    }
    do {
      return try await withDeadline(limit) {
        try await S3Client.$hasUnconfirmedChange.withValue(hasUnconfirmedChange) {
          try await body()
        }
      }
    } catch let error as ObjectStoreError {
      throw error
    } catch {
      throw ObjectStoreError(
        .unavailable, "the S3 server took more than \(workLimit) for a change", mayHaveRun: true)
    }
  }

  private func release(_ record: Record, version: String?) async {
    do throws(ObjectStoreError) {
      try await records.delete(record, version: version)
    } catch {
      bucket.logger.warning(
        "cannot release the lock of a key; it expires within a minute",
        metadata: ["reason": "\(error)"])
    }
  }

  private static var notPermitted: ObjectStoreError {
    ObjectStoreError(
      .unsupported,
      "this S3 server cannot check the condition safely, unless http-kvs may write, list and "
        + "delete names that begin with \(S3ObjectStore.reservedPrefix)")
  }
}
