import Core
import Testing

@Suite struct Base64URLTests {
  @Test func usesTheURLAlphabetWithoutPadding() {
    #expect(Base64URL.encode([0xFB, 0xFF, 0xBF, 0x4D]) == "-_-_TQ")
    #expect(Base64URL.decode("-_-_TQ") == [0xFB, 0xFF, 0xBF, 0x4D])
    #expect(Base64URL.decode("TW!u") == nil)
  }
}
