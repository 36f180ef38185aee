/// The FNV-1a hash (RFC 9923), which unlike `Hasher` is the same in every process.
///
/// It is not cryptographic. The functions are inlinable because a loop over a generic sequence is
/// many times slower unless the caller specialises it. That has no effect unless their type is
/// usable from inlinable code too.
@usableFromInline
package enum FNV1a {
  /// Returns the 32-bit hash of `bytes`.
  ///
  /// - Parameter previous: The hash of the bytes that come before `bytes`, if there are any.
  @inlinable
  package static func hash32(
    _ bytes: some Sequence<UInt8>, after previous: UInt32 = 0x811C_9DC5
  ) -> UInt32 {
    bytes.reduce(previous) { ($0 ^ UInt32($1)) &* 0x0100_0193 }
  }

  /// Returns the 64-bit hash of `bytes`.
  ///
  /// - Parameter previous: The hash of the bytes that come before `bytes`, if there are any.
  @inlinable
  package static func hash64(
    _ bytes: some Sequence<UInt8>, after previous: UInt64 = 0xCBF2_9CE4_8422_2325
  ) -> UInt64 {
    bytes.reduce(previous) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
  }
}
