package import Crypto
package import NIOCore

extension HashFunction {
  /// Adds the readable bytes of a buffer to the hash.
  package mutating func update(_ buffer: ByteBuffer) {
    buffer.withUnsafeReadableBytes { update(bufferPointer: $0) }
  }
}
