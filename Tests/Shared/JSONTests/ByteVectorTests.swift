import TestSupport
import Testing

@testable import JSON

@Suite struct ByteVectorTests {
  /// Arm uses `portableBits`, which x86 would otherwise never run.
  @Test func everyMatchBecomesItsBit() {
    let wrong = stride(from: UInt64(0), to: 1 << 16, by: Soak.size(15, soaking: 1)).first { mask in
      let bytes = (0..<16).map { UInt8(mask >> $0 & 1) }
      let matches = bytes.withUnsafeBufferPointer { ByteVector($0, at: 0).matches(byte: 1) }
      return matches.bits != mask || matches.portableBits != mask
    }
    #expect(wrong == nil)
  }
}
