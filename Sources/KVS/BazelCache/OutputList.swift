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

  /// Output files, standard output and standard error. Empty ones are left out, because clients
  /// never download them.
  package let files: Set<Blob>
  /// The `Tree` messages of output directories.
  package let trees: Set<Blob>

  /// Parses an `ActionResult`. Returns nil for other bytes, such as those that ccache keeps under
  /// the same keys.
  package init?(actionResult bytes: ByteBuffer, of key: ObjectKey) {
    guard let result: BazelActionResult = Self.parse(bytes) else { return nil }
    self.init(
      files: result.outputFiles.map(\.digest) + [result.stdoutDigest, result.stderrDigest],
      trees: result.outputDirectories.map(\.treeDigest), in: BazelKey(key, as: .action))
  }

  /// Parses a `Tree`. Returns nil for other bytes.
  package init?(tree bytes: ByteBuffer, of key: ObjectKey) {
    guard let tree: BazelTree = Self.parse(bytes) else { return nil }
    self.init(
      files: ([tree.root] + tree.children).flatMap(\.files).map(\.digest), trees: [],
      in: BazelKey(key, as: .blob))
  }

  private init?(files: [BazelDigest], trees: [BazelDigest], in cache: BazelKey?) {
    func blobs(_ digests: [BazelDigest]) -> Set<Blob>? {
      var blobs: Set<Blob> = []
      for digest in digests where digest.sizeBytes != 0 {
        guard digest.sizeBytes > 0, let key = cache?.blob(digest.hash) else { return nil }
        blobs.insert(Blob(key: key, size: Int(digest.sizeBytes)))
      }
      return blobs
    }
    guard let files = blobs(files), let trees = blobs(trees) else { return nil }
    self.files = files
    self.trees = trees
  }

  private static func parse<Value: Message>(_ bytes: ByteBuffer) -> Value? {
    var options = BinaryDecodingOptions()
    options.discardUnknownFields = true
    return try? Value(serializedBytes: Array(bytes.readableBytesView), options: options)
  }
}
