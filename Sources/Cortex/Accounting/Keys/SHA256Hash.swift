import Core
import Crypto

/// The SHA-256 hash of a string, stored inline.
///
/// It stands in for API keys and user names, which must not be readable in files or in Redis.
struct SHA256Hash: Sendable, Hashable {
  /// Big-endian words.
  private let words: SIMD4<UInt64>

  init(of text: String) {
    var text = text
    var hash = SHA256()
    text.withUTF8 { hash.update(bufferPointer: UnsafeRawBufferPointer($0)) }
    let words = hash.finalize().withUnsafeBytes { $0.loadUnaligned(as: SIMD4<UInt64>.self) }
    self.words = SIMD4(words.x.bigEndian, words.y.bigEndian, words.z.bigEndian, words.w.bigEndian)
  }

  /// Fails unless `text` is 64 hexadecimal digits, in either case.
  init?(parsing text: String) {
    guard text.utf8.count == 64 else { return nil }
    var words = SIMD4<UInt64>.zero
    for (index, byte) in text.utf8.enumerated() {
      guard let digit = byte.hexDigitValue else { return nil }
      words[index / 16] = words[index / 16] << 4 | UInt64(digit)
    }
    self.words = words
  }

  /// One word of a hash is as well distributed as all four.
  func hash(into hasher: inout Hasher) { hasher.combine(words.x) }

  /// The first 12 digits of `text`.
  var abbreviation: String { String(text.prefix(12)) }

  /// 64 lowercase hexadecimal digits, as `sha256sum` prints them.
  var text: String { String(hexadecimal: words) }
}
