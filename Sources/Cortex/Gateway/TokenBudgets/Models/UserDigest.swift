import Crypto

/// A user as stores know it: SHA-256 of the name's bytes. So names of any length and content make
/// keys of one length, and are not readable in the store.
struct UserDigest: Sendable, Hashable {
  private let first: UInt64
  private let second: UInt64
  private let third: UInt64
  private let fourth: UInt64

  init(_ user: String) {
    var user = user
    var hash = SHA256()
    user.withUTF8 { hash.update(bufferPointer: UnsafeRawBufferPointer($0)) }
    (first, second, third, fourth) = hash.finalize().withUnsafeBytes { bytes in
      func word(_ number: Int) -> UInt64 {
        UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: number * 8, as: UInt64.self))
      }
      return (word(0), word(1), word(2), word(3))
    }
  }

  /// As `sha256sum` writes it.
  var text: String {
    first.hexadecimal + second.hexadecimal + third.hexadecimal + fourth.hexadecimal
  }
}
