import BazelCache
import Core
import CoreMetrics
import Crypto
package import Logging
import Metrics
package import NIOCore
package import ObjectStore
package import ServiceKit

/// The validated settings of the storage backend.
package struct StoreConfiguration: Sendable, CustomStringConvertible {
  enum Location: Hashable, Sendable {
    /// A directory, which is created if it does not exist.
    case directory(String)
    case bucket(String)
    case memory

    var bucket: String? { if case .bucket(let name) = self { name } else { nil } }
  }

  let location: Location
  /// The S3 settings, if the location is a bucket.
  var s3: S3Configuration?
  /// The prefix of all object names in the bucket: empty, or a path that ends in a slash.
  var prefix = ""
  /// The size limit of a directory, in bytes.
  var maximumBytes: Int?
  /// The keys of build caches.
  var rebuildableKeys = KeyPrefixes([])
  /// How long an answer of the bucket about one of those keys lasts.
  var maximumAge = Duration.zero
  /// The directory of a bucket's local cache, and its size limit in bytes.
  var cache: (directory: String, maximumBytes: Int)?

  /// The size limit, from which OpenTofu and Terraform state locks are exempt. If there are build
  /// caches, it evicts nothing else.
  var sizeLimit: SizeLimit? {
    maximumBytes.map { bytes in
      SizeLimit(bytes: bytes, exemptDirectory: StateLocks.directory, evictableKeys: rebuildableKeys)
      { Self.evictions.increment() }
    }
  }

  /// For this long after an output is gone from the bucket, its action can still be a hit.
  private static let outputMemory = Duration.seconds(300)
  private static let evictions = Counter(label: "kvs_evictions_total")

  /// The location in the syntax of `--store`, followed by a custom S3 endpoint.
  package var description: String {
    switch location {
    case .directory(let path): path.hasPrefix("/") ? "file://\(path)" : path
    case .bucket(let name):
      "s3://\(name)\(prefix.isEmpty ? "" : "/")\(prefix)" + (s3?.endpoint.map { " at \($0)" } ?? "")
    case .memory: "memory:"
    }
  }

  /// Opens the store. Blocks, so call it only at startup.
  package func makeStore(
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) -> any ObjectStore {
    var store: any ObjectStore
    do throws(ObjectStoreError) {
      store = try makeBackend(eventLoopGroup: eventLoopGroup, logger: logger)
    } catch {
      throw FatalError("the store \(self) cannot be opened: \(error)")
    }
    // Exports the counter before the first eviction.
    Self.evictions.increment(by: 0)
    if !prefix.isEmpty { store = PrefixedObjectStore(store, prefix: prefix) }
    store = DamageRemovingStore(
      store, rebuildableKeys: rebuildableKeys, verifiesBlobs: location.bucket != nil, logger: logger
    ) { KeyValueMetrics.storeErrors(of: $0.kind).increment() }
    let actions = ["miss", "hit"].map {
      Counter(label: "kvs_action_reads_total", dimensions: [("result", $0)])
    }
    return BazelCacheStore(
      addingCache(to: store, logger: logger), rebuildableKeys: rebuildableKeys,
      memory: min(maximumAge, Self.outputMemory), logger: logger
    ) { actions[$0 ? 1 : 0].increment() }
  }

  private func addingCache(to store: any ObjectStore, logger: Logger) -> any ObjectStore {
    guard let cache else { return store }
    // Another bucket's copies must never be served, and other files must never be evicted.
    let name = SHA256.hash(data: Array(description.utf8)).prefix(8).hexString
    var files = FileObjectStore.Configuration(directory: "\(cache.directory)/\(name)")
    files.sizeLimit = SizeLimit(bytes: cache.maximumBytes) { Self.evictions.increment() }
    let counters = CacheCounters()
    return CachingObjectStore(
      store, in: files, rebuildableKeys: rebuildableKeys, maximumAge: maximumAge,
      logger: logger, onEvent: counters.count)
  }

  private func makeBackend(
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(ObjectStoreError) -> any ObjectStore {
    switch location {
    case .memory: return MemoryObjectStore()
    case .directory(let path):
      var files = FileObjectStore.Configuration(directory: path)
      files.sizeLimit = sizeLimit
      return try FileObjectStore(files, logger: logger)
    case .bucket(let name):
      var settings = s3 ?? S3Configuration(bucket: name)
      settings.keyPrefix = prefix
      settings.rebuildableKeys = rebuildableKeys.below(prefix)
      return try S3ObjectStore(settings, eventLoopGroup: eventLoopGroup, logger: logger)
    }
  }

  /// Logs a warning if the store is not persistent.
  package func logWarnings(to logger: Logger) {
    if case .memory = location {
      logger.warning("values are kept in memory and are lost when the process exits")
    }
  }
}
