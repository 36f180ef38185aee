import BazelCache
import NIOCore
import ObjectStore

/// An action's result or a tree names only blobs of its own cache.
enum BazelTarget {
  static func run(_ input: [UInt8]) throws -> Bool {
    let digest = String(repeating: "0", count: 64)
    let bytes = ByteBuffer(bytes: input)
    let lists = [
      try? OutputList(actionResult: bytes, of: ObjectKey("team/ac/\(digest)")),
      try? OutputList(tree: bytes, of: ObjectKey("team/cas/\(digest)")),
    ].compactMap { $0 }
    for blob in lists.flatMap({ $0.files.union($0.trees) }) {
      let segments = blob.key.text.split(separator: "/", omittingEmptySubsequences: false)
      try require(segments.dropLast() == ["team", "cas"], "a blob is in the action's cache")
      try require(blob.size > 0, "a blob has content")
    }
    return !lists.isEmpty
  }
}
