/// Detects when a tool call's streamed arguments form a complete JSON object, by counting brackets
/// outside strings.
///
/// The model's output may be anything. Input that is not an object never completes.
struct JSONObjectScanner: Sendable {
  private(set) var isComplete = false
  /// Whether the input so far is only whitespace.
  private(set) var isBlank = true
  private var depth = 0
  private var isInString = false
  private var isEscaped = false
  private var isInvalid = false

  mutating func add(_ fragment: some Sequence<UInt8>) {
    for byte in fragment {
      guard !isComplete, !isInvalid else { return }
      if isInString {
        addToString(byte)
      } else {
        addOutsideString(byte)
      }
    }
  }

  private mutating func addToString(_ byte: UInt8) {
    if isEscaped {
      isEscaped = false
    } else if byte == UInt8(ascii: "\\") {
      isEscaped = true
    } else if byte == UInt8(ascii: "\"") {
      isInString = false
    }
  }

  private mutating func addOutsideString(_ byte: UInt8) {
    switch byte {
    case 0x20, 0x0A, 0x0D, 0x09: return
    case UInt8(ascii: "{"): depth += 1
    case UInt8(ascii: "["): if depth > 0 { depth += 1 } else { isInvalid = true }
    case UInt8(ascii: "}"), UInt8(ascii: "]"):
      depth -= 1
      if depth == 0 { isComplete = true }
      if depth < 0 { isInvalid = true }
    case UInt8(ascii: "\""): if depth > 0 { isInString = true } else { isInvalid = true }
    default: if depth == 0 { isInvalid = true }
    }
    isBlank = false
  }
}
