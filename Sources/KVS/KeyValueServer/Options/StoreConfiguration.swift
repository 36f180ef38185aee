import CoreMetrics
package import Logging
import Metrics
package import NIOCore
package import ObjectStore
package import ServiceKit

/// Where the values live.
package struct StoreConfiguration: Sendable, CustomStringConvertible {
  enum Location: Hashable, Sendable {
    /// A directory; it is made if it is not there.
    case directory(String)
    case bucket(String)
    case memory

    var bucket: String? { if case .bucket(let name) = self { name } else { nil } }
  }

  let location: Location
  /// How to reach the bucket, if it is one.
  var s3: S3Configuration?
  /// What the names of objects in the bucket begin with: empty, or a path that ends in a slash.
  var prefix = ""
  /// The size limit of a directory, in bytes.
  var maximumBytes: Int?

  /// The size limit, from which lock records are exempt.
  var sizeLimit: SizeLimit? {
    maximumBytes.map { bytes in
      SizeLimit(bytes: bytes, exemptDirectory: StateLocks.directory) { Self.evictions.increment() }
    }
  }

  private static let evictions = Counter(label: "kvs_evictions_total")

  /// As `--store` takes it.
  package var description: String {
    switch location {
    case .directory(let path): path.hasPrefix("/") ? "file://\(path)" : path
    case .bucket(let name):
      "s3://\(name)\(prefix.isEmpty ? "" : "/")\(prefix)" + (s3?.endpoint.map { " at \($0)" } ?? "")
    case .memory: "memory:"
    }
  }

  /// Opens the store. Blocks: once, at start.
  package func makeStore(
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) -> any ObjectStore {
    do throws(ObjectStoreError) {
      switch location {
      case .memory: return MemoryObjectStore()
      case .directory(let path):
        var files = FileObjectStore.Configuration(directory: path)
        files.sizeLimit = sizeLimit
        // Exports the counter before the first eviction.
        Self.evictions.increment(by: 0)
        return try FileObjectStore(files, logger: logger)
      case .bucket(let name):
        var settings = s3 ?? S3Configuration(bucket: name)
        settings.keyPrefix = prefix
        let bucket = try S3ObjectStore(settings, eventLoopGroup: eventLoopGroup, logger: logger)
        if prefix.isEmpty { return bucket }
        return PrefixedObjectStore(bucket, prefix: prefix)
      }
    } catch {
      throw FatalError("the store \(self) cannot be opened: \(error)", cause: error)
    }
  }

  /// Says at start what people should know.
  package func logWarnings(to logger: Logger) {
    if case .memory = location {
      logger.warning("values live in this process only: they end with it")
    }
  }
}
