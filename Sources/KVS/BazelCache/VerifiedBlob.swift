import Core
import Crypto
import NIOCore
import ObjectStore

/// The body of a blob. It fails at its end, before the store commits it, unless it has the digest
/// that its key names.
final class VerifiedBlob: ObjectSource {
  private let source: any ObjectSource
  private let blob: BazelKey
  private var hasher: any HashFunction
  /// Why the body was rejected. The store reports only that its source failed.
  private(set) var rejection: ObjectStoreError?

  init(_ source: any ObjectSource, as blob: BazelKey) {
    self.source = source
    self.blob = blob
    hasher = blob.algorithm.init()
  }

  func next() async throws -> ByteBuffer? {
    if let chunk = try await source.next() {
      hasher.update(chunk)
      return chunk
    }
    let digest = Array(hasher.finalize()).hexString
    if digest == blob.digest { return nil }
    let error = ObjectStoreError(
      .invalidKey,
      "a blob must be named after its \(blob.algorithm) digest, which is \(digest): "
        + "nothing was stored")
    rejection = error
    throw error
  }
}
