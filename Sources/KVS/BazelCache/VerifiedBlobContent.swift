import Core
import Crypto
import NIOCore
import ObjectStore

/// The whole content of a stored blob. Its last bytes are returned only if it has the digest that its
/// key names.
final class VerifiedBlobContent: ObjectContent {
  private let content: any ObjectContent
  private let blob: BazelKey
  private var hasher: any HashFunction
  private var remainingBytes: Int

  init(_ content: any ObjectContent, size: Int, as blob: BazelKey) {
    self.content = content
    self.blob = blob
    hasher = blob.algorithm.init()
    remainingBytes = size
  }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    let chunk = try await content.next()
    if let chunk {
      hasher.update(chunk)
      remainingBytes -= chunk.readableBytes
    }
    if remainingBytes == 0, Array(hasher.finalize()).hexString != blob.digest {
      throw ObjectStoreError(
        .corrupt, "the blob \(blob.key.text.debugDescription) does not match its digest")
    }
    return chunk
  }
}
