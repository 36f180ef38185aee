/// A limit on the disk space of a file store, enforced by evicting the least recently used values.
package struct SizeLimit: Sendable {
  /// The space that values may use, each rounded up to a multiple of 4 KiB. Uploads in progress
  /// and directories are not counted.
  package let bytes: Int
  /// The files below this top-level directory are neither counted nor evicted.
  let exemptDirectory: String?
  /// The directories whose files can be evicted, each with a final slash. Empty means all.
  private let evictableDirectories: [String]
  let onEviction: @Sendable () -> Void
  /// The maximum number of eviction candidates, which bounds the memory of a scan.
  var candidateCount = 16_384

  /// - Parameters:
  ///   - exemptDirectory: The first segment of keys that must never be evicted, without a slash.
  ///   - evictableKeys: The only keys to evict, if there are any. Each prefix ends with a slash.
  ///     Other values are protected: they are counted, and stay.
  ///   - onEviction: Called once for each evicted value.
  package init(
    bytes: Int, exemptDirectory: String? = nil, evictableKeys: KeyPrefixes = KeyPrefixes([]),
    onEviction: @escaping @Sendable () -> Void = {}
  ) {
    self.bytes = bytes
    self.exemptDirectory = exemptDirectory.map {
      ValuePath.directory(ofKeysWith: Array("\($0)/".utf8)[...])
    }
    evictableDirectories = evictableKeys.prefixes.map {
      ValuePath.directory(ofKeysWith: Array($0.utf8)[...]) + "/"
    }
    self.onEviction = onEviction
  }

  /// The limit until the first scan has ended. Before that, neither the total nor the order of use is
  /// certain, so evictions are put off.
  var bytesBeforeScan: Int { bytes + bytes / 20 }

  var protectsValues: Bool { !evictableDirectories.isEmpty }

  /// - Parameter path: The file of a value, relative to `values/`.
  func isProtected(_ path: String) -> Bool {
    protectsValues && !evictableDirectories.contains { path.utf8.starts(with: $0.utf8) }
  }

  /// The size of the largest value that fits together with its header and checksums, in bytes.
  package var maximumValueBytes: Int {
    max(
      0,
      (bytes / FileUsage.blockSize - 2) * FileUsage.blockSize
        - BlockChecksums.length(forContent: bytes))
  }
}
