/// A limit on the disk space of a file store, enforced by evicting the least recently used values.
package struct SizeLimit: Sendable {
  /// The space that values may use, each rounded up to a multiple of 4 KiB. Uploads in progress
  /// and directories are not counted.
  package let bytes: Int
  /// Keys below this top-level directory are neither counted nor evicted.
  let exemptDirectory: String?
  let onEviction: @Sendable () -> Void

  /// - Parameters:
  ///   - exemptDirectory: The first segment of keys that must never be evicted, without a slash.
  ///   - onEviction: Called once for each evicted value.
  package init(
    bytes: Int, exemptDirectory: String? = nil, onEviction: @escaping @Sendable () -> Void = {}
  ) {
    self.bytes = bytes
    self.exemptDirectory = exemptDirectory.map {
      ValuePath.directory(ofKeysWith: Array("\($0)/".utf8)[...])
    }
    self.onEviction = onEviction
  }

  /// The size of the largest value that fits together with its header and checksums, in bytes.
  package var maximumValueBytes: Int {
    max(
      0,
      (bytes / FileUsage.blockSize - 2) * FileUsage.blockSize
        - BlockChecksums.length(forContent: bytes))
  }
}
