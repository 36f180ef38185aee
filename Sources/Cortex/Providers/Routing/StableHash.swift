import Core

/// A 64-bit hash that is the same in every process, unlike `Hasher`. It is not cryptographic.
///
/// It is FNV-1a (http://www.isthe.com/chongo/tech/comp/fnv/) with the finalizer of SplitMix64,
/// which spreads similar inputs over all bits. Changing it moves every conversation.
struct StableHash {
  private var state: UInt64

  init(seed: UInt64 = 0) { state = FNV1a.hash64(EmptyCollection()) ^ seed }

  /// Adds text. Adding it in several parts gives the same hash.
  mutating func add(_ text: String) { state = FNV1a.hash64(text.utf8, after: state) }

  /// Adds text and a terminator that does not occur in UTF-8.
  mutating func add(field text: String) {
    add(text)
    state = FNV1a.hash64(CollectionOfOne(0xFF), after: state)
  }

  /// Adds long data eight bytes at a time. Unlike with text, the hash depends on how it is divided.
  mutating func add(block: ArraySlice<UInt8>) {
    block.withUnsafeBytes { bytes in
      let wholeWords = bytes.count - bytes.count % 8
      for offset in stride(from: 0, to: wholeWords, by: 8) {
        let word = UInt64(
          littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        // Multiplying moves differences only upwards, so the halves are swapped.
        state = ((state << 32 | state >> 32) ^ word) &* 0x9E37_79B9_7F4A_7C15
      }
      state = FNV1a.hash64(bytes[wholeWords...], after: state)
    }
  }

  var value: UInt64 {
    var value = (state ^ (state >> 30)) &* 0xBF58_476D_1CE4_E5B9
    value = (value ^ (value >> 27)) &* 0x94D0_49BB_1331_11EB
    return value ^ (value >> 31)
  }
}
