import FoundationEssentials
package import NIOCore
package import ObjectStore
import SwiftProtobuf

/// The blobs that an action's result, or one of its output directories, names.
package struct OutputList: Sendable {
  /// A blob's key, and its size in bytes.
  package struct Blob: Sendable, Hashable {
    package let key: ObjectKey
    package let size: Int
  }

  private struct InvalidDigest: Error {}

  /// The size of the largest message that is parsed, in bytes. That is about 150,000 files.
  static let maximumBytes = 16 << 20

  /// Output files, standard output and standard error. Empty ones are left out, because clients
  /// never download them.
  package private(set) var files: Set<Blob> = []
  /// The `Tree` messages of output directories.
  package private(set) var trees: Set<Blob> = []
  private let cache: BazelKey?

  /// Parses an `ActionResult`.
  ///
  /// - Throws: For other bytes, such as those that ccache keeps under the same keys.
  package init(actionResult bytes: ByteBuffer, of key: ObjectKey) throws {
    cache = BazelKey(key, as: .action)
    let result = try BazelActionResult(serializedBytes: Array(bytes.readableBytesView))
    for file in result.outputFiles { try add(BazelOutput(serializedBytes: file).digest) }
    for digest in [result.stdoutDigest, result.stderrDigest] { try add(digest) }
    for directory in result.outputDirectories {
      if let tree = try blob(BazelOutput(serializedBytes: directory).treeDigest) {
        trees.insert(tree)
      }
    }
  }

  /// Parses a `Tree`.
  ///
  /// - Throws: For other bytes.
  package init(tree bytes: ByteBuffer, of key: ObjectKey) throws {
    cache = BazelKey(key, as: .blob)
    let tree = try BazelTree(serializedBytes: Array(bytes.readableBytesView))
    for directory in [[tree.root], tree.children].joined() {
      for file in try BazelDirectory(serializedBytes: directory).files {
        try add(BazelOutput(serializedBytes: file).digest)
      }
    }
  }

  private mutating func add(_ digest: BazelDigest) throws {
    if let file = try blob(digest) { files.insert(file) }
  }

  private func blob(_ digest: BazelDigest) throws -> Blob? {
    if digest.sizeBytes == 0 { return nil }
    guard digest.sizeBytes > 0, let key = cache?.blob(digest.hash) else { throw InvalidDigest() }
    return Blob(key: key, size: Int(digest.sizeBytes))
  }
}
