#if arch(x86_64)
  private import _Builtin_intrinsics.intel.sse2
#endif

/// Sixteen bytes of a text, which one SIMD instruction compares at once.
struct ByteVector {
  /// The bytes that passed a test.
  struct Matches {
    fileprivate let lanes: SIMDMask<SIMD16<Int8>>

    static func | (left: Self, right: Self) -> Self { Self(lanes: left.lanes .| right.lanes) }
    static func & (left: Self, right: Self) -> Self { Self(lanes: left.lanes .& right.lanes) }

    /// One bit for each byte. The first byte has the lowest bit.
    var bits: UInt64 {
      #if arch(x86_64)
        UInt64(truncatingIfNeeded: _mm_movemask_epi8(unsafeBitCast(lanes, to: SIMD2<Int64>.self)))
      #else
        portableBits
      #endif
    }

    /// ``bits`` without a special instruction. It is compiled everywhere, so that tests cover it.
    var portableBits: UInt64 {
      // The multiplication moves the top bit of each byte into the top byte.
      let halves = unsafeBitCast(lanes, to: (UInt64, UInt64).self)
      let low = (halves.0 & 0x8080_8080_8080_8080) &* 0x0002_0408_1020_4081
      let high = (halves.1 & 0x8080_8080_8080_8080) &* 0x0002_0408_1020_4081
      return low >> 56 | (high >> 56) << 8
    }

    /// The index of the first match, or ``ByteVector/count`` if there is none.
    var firstIndex: Int { (bits | 1 << 16).trailingZeroBitCount }
  }

  static let count = 16

  private let bytes: SIMD16<UInt8>

  /// - Precondition: `text` has sixteen bytes from `position` on.
  init(_ text: UnsafeBufferPointer<UInt8>, at position: Int) {
    bytes = UnsafeRawBufferPointer(text).loadUnaligned(
      fromByteOffset: position, as: SIMD16<UInt8>.self)
  }

  /// Reads zeros for the bytes that lie outside `text`.
  init(padding text: UnsafeBufferPointer<UInt8>, at position: Int) {
    var bytes = SIMD16<UInt8>()
    for index in 0..<Self.count where text.indices.contains(position + index) {
      bytes[index] = text[position + index]
    }
    self.bytes = bytes
  }

  /// - Precondition: `output` has room for sixteen bytes from `position` on.
  func store(in output: UnsafeMutableBufferPointer<UInt8>, at position: Int) {
    UnsafeMutableRawBufferPointer(output).storeBytes(
      of: bytes, toByteOffset: position, as: SIMD16<UInt8>.self)
  }

  func matches(byte: UInt8) -> Matches { Matches(lanes: bytes .== SIMD16(repeating: byte)) }
  func matches(_ character: Unicode.Scalar) -> Matches { matches(byte: UInt8(ascii: character)) }
  func below(_ byte: UInt8) -> Matches { Matches(lanes: bytes .< SIMD16(repeating: byte)) }
  func atLeast(_ byte: UInt8) -> Matches { Matches(lanes: bytes .>= SIMD16(repeating: byte)) }

  var controlCharacters: Matches { below(0x20) }
  var nonASCII: Matches { atLeast(0x80) }

  /// `controlCharacters` and `nonASCII` in one comparison, in which the latter are negative.
  var unprintable: Matches {
    Matches(lanes: unsafeBitCast(bytes, to: SIMD16<Int8>.self) .< SIMD16(repeating: 0x20))
  }

  /// The bytes that a JSON string can contain only as an escape.
  var needingEscape: Matches { matches("\"") | matches("\\") | controlCharacters }

  var hexDigits: Matches { matches(from: "0", count: 10) | hexLetters }

  private var hexLetters: Matches { matches(from: "a", count: 6) | matches(from: "A", count: 6) }

  private func matches(from first: Unicode.Scalar, count: UInt8) -> Matches {
    Matches(lanes: bytes &- SIMD16(repeating: UInt8(ascii: first)) .< SIMD16(repeating: count))
  }
}
