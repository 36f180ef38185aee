import Core
import Testing

struct TextTests {
  @Test func trimsOnlyTheEnds() {
    #expect(" \ta b\r\n".trimmingWhitespace() == "a b")
    #expect(" \ta b\n ".trimmingBlanks() == "a b\n")
    #expect("  ".trimmingBlanks().isEmpty)
  }

  @Test func classifiesEveryByte() {
    for byte in UInt8.min...UInt8.max {
      let character = Character(Unicode.Scalar(byte))
      #expect(byte.isASCIIDigit == (character.isASCII && character.isNumber))
      #expect(byte.isASCIILetter == (character.isASCII && character.isLetter))
      #expect(byte.hexDigitValue.map { Int($0) } == character.hexDigitValue)
    }
  }
}
