import Core
import Crypto

/// The SHA-256 hash of a string, stored inline.
///
/// It stands in for API keys and user names, which must not be readable in files or in Redis.
struct SHA256Hash: Sendable, Hashable {
  /// The first two and the last two big-endian words. With one vector of 32 bytes, Swift 6.3 can make the frame of an
  /// optimised async function too small, which then corrupts the heap.
  private var start = SIMD2<UInt64>.zero
  private var end = SIMD2<UInt64>.zero

  init(of text: String) {
    var text = text
    var hash = SHA256()
    text.withUTF8 { hash.update(bufferPointer: UnsafeRawBufferPointer($0)) }
    hash.finalize().withUnsafeBytes { bytes in
      func word(_ index: Int) -> UInt64 {
        bytes.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self).bigEndian
      }
      start = SIMD2(word(0), word(1))
      end = SIMD2(word(2), word(3))
    }
  }

  /// Fails unless `text` is 64 hexadecimal digits, in either case.
  init?(parsing text: String) {
    guard text.utf8.count == 64 else { return nil }
    for (index, byte) in text.utf8.enumerated() {
      guard let digit = byte.hexDigitValue else { return nil }
      let lane = index / 16 % 2
      if index < 32 {
        start[lane] = start[lane] << 4 | UInt64(digit)
      } else {
        end[lane] = end[lane] << 4 | UInt64(digit)
      }
    }
  }

  /// One word of a hash is as well distributed as all four.
  func hash(into hasher: inout Hasher) { hasher.combine(start.x) }

  /// The first 12 digits of `text`.
  var abbreviation: String { String(text.prefix(12)) }

  /// 64 lowercase hexadecimal digits, as `sha256sum` prints them.
  var text: String { String(hexadecimal: SIMD4(lowHalf: start, highHalf: end)) }
}
