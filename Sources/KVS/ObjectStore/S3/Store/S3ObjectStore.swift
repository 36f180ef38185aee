package import Core
package import Logging
package import NIOCore
import ServiceLifecycle

/// A store that keeps each value as an object in Amazon S3 or an S3-compatible server.
///
/// An object's name is always its key. The store tests ("probes") the server at startup, and
/// rejects the keys that the server would mishandle. Where the server's preconditions fall short,
/// replicas lock keys through the bucket. Objects written by other tools are ordinary values.
///
/// S3 derives the ETag from the content and compares nothing else, so rewriting a value with the
/// same content does not create a new version. That matters when several clients create the same
/// value over an expired one. The store then forces a different ETag: it uses a multipart upload
/// with one part, or, for a large value, first replaces the expired object with a marker.
///
/// No attempt of a change that has succeeded can undo a later change; see `S3Change`. An expired value
/// is removed under a lock, which all changes of that value take too; see `OnDemandLock`.
package final class S3ObjectStore: ObjectStore {
  /// Keys that begin with this are for the store's own objects. Callers must not use them.
  package static let reservedPrefix = ".http-kvs"

  let bucket: S3Bucket
  let sweeper: S3Sweeper
  private let reader: S3Reader
  private let uploader: S3Uploader
  private let deleter: S3Deleter
  private let lister: S3Lister
  /// The number of writes in progress, which need the client to abort their uploads.
  private let writes = Observed(0)

  /// Creates the store without connecting to the server.
  ///
  /// - Throws: `unavailable` if the configuration is invalid.
  package init(
    _ configuration: S3Configuration, eventLoopGroup: any EventLoopGroup,
    clock: any TimeSource = SystemTime(), logger: Logger
  ) throws(ObjectStoreError) {
    var configuration = configuration
    configuration.partMemory = max(configuration.partMemory, 5 << 20)
    configuration.partBytes = min(
      max(configuration.partBytes, 5 << 20), configuration.partMemory)
    bucket = try S3Bucket(
      configuration, eventLoopGroup: eventLoopGroup, clock: clock, logger: logger)
    let expired = AsyncStream.makeStream(
      of: ObjectKey.self, bufferingPolicy: .bufferingNewest(256))
    let metadata = S3MetadataReader(bucket: bucket, expiredKeys: expired.continuation)
    let locks = KeyedLock()
    reader = S3Reader(bucket: bucket, metadata: metadata)
    let bucketLocks = S3BucketLocks(bucket)
    let index = S3ExpiryIndex(bucket)
    lister = S3Lister(bucket: bucket, metadata: metadata, index: index)
    deleter = S3Deleter(
      bucket: bucket, metadata: metadata, locks: locks, bucketLocks: bucketLocks,
      cleanups: DirectoryCleanups(bucket), index: index)
    sweeper = S3Sweeper(
      bucket: bucket, metadata: metadata, deleter: deleter, index: index,
      expiredKeys: expired.stream)
    let committer = S3Committer(
      bucket: bucket, metadata: metadata, locks: locks, bucketLock: deleter.bucketLock,
      paths: S3PathGuard(deleter: deleter), index: index)
    let memory = PartMemory(bytes: configuration.partMemory)
    uploader = S3Uploader(bucket: bucket, metadata: metadata, committer: committer, memory: memory)
  }

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    try await reader.read(key, request, use)
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    try await reader.head(key, request)
  }

  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    writes.update { $0 += 1 }
    defer { writes.update { $0 -= 1 } }
    return try await uploader.write(key, request, from: source)
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    try await deleter.delete(key, if: condition)
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await lister.list(request)
  }

  /// Checks that the bucket responds to a listing. `AccessDenied` counts as healthy, because it
  /// shows that the server recognizes the credentials.
  package func check() async throws(ObjectStoreError) {
    _ = try await bucket.mayList(attempts: 2)
    await bucket.recordFormat.refresh(from: bucket)
    try await bucket.recordFormat.check(bucket)
    _ = await bucket.readCapabilities
  }

  /// Probes the server and removes expired values until cancellation or graceful shutdown. Later
  /// requests fail.
  package func run() async throws {
    await cancelWhenGracefulShutdown {
      await withDiscardingTaskGroup { group in
        group.addTask { await self.bucket.recordFormat.refresh(from: self.bucket) }
        group.addTask { await self.bucket.verifyCapabilities() }
        group.addTask { await self.sweeper.run() }
        group.addTask { await self.bucket.client.detectOutages() }
        group.addTask { await self.deleter.bucketLocks.releaseAbandonedRecords() }
      }
    }
    _ = await cleanUp { _ = try await self.writes.first { $0 == 0 ? true : nil } }
    bucket.client.shutDown()
  }
}
