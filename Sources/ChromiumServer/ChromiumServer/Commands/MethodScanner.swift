import Glibc

/// Finds the method of a command that is too long to be kept: byte by byte, without a copy.
///
/// It is stricter than the browser: whatever it does not understand is no command that may pass.
struct MethodScanner {
  enum Verdict: Hashable {
    case method(String, session: String?)
    /// There is none.
    case none
    /// Two readers could find different ones, or it is no JSON.
    case doubtful
  }

  private enum Phase {
    case start
    /// In front of a key or `}` of the outermost object.
    case key
    case colon
    /// In front of a value of the outermost object.
    case value
    /// In a value, or behind it.
    case rest
    case over
  }

  private static let longestName = 128

  private var phase = Phase.start
  private var depth = 0
  private var isInString = false
  private var isEscaped = false
  /// Of the outermost object: the last key, and whether its text is being collected.
  private var key: [UInt8] = []
  private var text: [UInt8]?
  private var methods: [[UInt8]] = []
  private var sessions: [[UInt8]] = []
  private var isDoubtful = false

  mutating func scan(_ bytes: UnsafeRawBufferPointer) {
    var index = 0
    while index < bytes.count, !isDoubtful {
      if isInString, !isEscaped, text == nil {
        // Nearly all of it is in strings, of which only the end counts.
        index += Self.plain(UnsafeRawBufferPointer(rebasing: bytes[index...]))
        guard index < bytes.count else { return }
      }
      scan(bytes[index])
      index += 1
    }
  }

  /// How many bytes there are in front of the first quote or backslash.
  private static func plain(_ bytes: UnsafeRawBufferPointer) -> Int {
    guard let start = bytes.baseAddress else { return 0 }
    var count = bytes.count
    for byte in [UInt8(ascii: "\""), UInt8(ascii: "\\")] {
      // Each as far as the one before it only.
      if let found = memchr(start, Int32(byte), count) {
        count = UnsafeRawPointer(found) - start
      }
    }
    return count
  }

  var verdict: Verdict {
    guard !isDoubtful, phase == .over, methods.count < 2, sessions.count < 2 else {
      return .doubtful
    }
    guard let method = methods.first else { return .none }
    return .method(
      String(decoding: method, as: UTF8.self),
      session: sessions.first.map { String(decoding: $0, as: UTF8.self) })
  }

  private mutating func scan(_ byte: UInt8) {
    if isInString { return scanString(byte) }
    switch byte {
    case UInt8(ascii: " "), UInt8(ascii: "\t"), UInt8(ascii: "\n"), UInt8(ascii: "\r"): return
    case UInt8(ascii: "\""): beginString()
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      if phase == .start, byte == UInt8(ascii: "{") {
        phase = .key
      } else if phase == .value || (phase == .rest && depth > 1) {
        if phase == .value, isWanted { isDoubtful = true }
        phase = .rest
      } else {
        isDoubtful = true
      }
      depth += 1
      if depth > 1024 { isDoubtful = true }
    case UInt8(ascii: "}"), UInt8(ascii: "]"):
      depth -= 1
      if depth == 0 {
        if phase == .value || phase == .colon { isDoubtful = true }
        phase = .over
      } else if depth < 0 || phase != .rest {
        isDoubtful = true
      }
    case UInt8(ascii: ":") where depth == 1:
      if phase == .colon { phase = .value } else { isDoubtful = true }
    case UInt8(ascii: ",") where depth == 1:
      if phase == .rest { phase = .key } else { isDoubtful = true }
    case UInt8(ascii: "/"):
      // A comment: the browser knows them, and what stands in them looks like anything.
      isDoubtful = true
    default:
      if phase == .value, !isWanted {
        phase = .rest
      } else if phase != .rest {
        isDoubtful = true
      }
    }
  }

  private static let method = Array("method".utf8)
  private static let session = Array("sessionId".utf8)

  /// Whether the value of this key counts, which is a string then.
  private var isWanted: Bool { key == Self.method || key == Self.session }

  private mutating func beginString() {
    isInString = true
    switch phase {
    case .key: text = []
    case .value:
      if isWanted { text = [] }
    case .rest where depth > 1: break
    default: isDoubtful = true
    }
  }

  private mutating func scanString(_ byte: UInt8) {
    if isEscaped {
      isEscaped = false
      return
    }
    switch byte {
    case UInt8(ascii: "\\"):
      isEscaped = true
      // A name that is written so that it does not look like one.
      if text != nil { isDoubtful = true }
    case UInt8(ascii: "\""):
      isInString = false
      endString()
    default:
      text?.append(byte)
      if let count = text?.count, count > Self.longestName { isDoubtful = true }
    }
  }

  private mutating func endString() {
    switch phase {
    case .key:
      key = text ?? []
      phase = .colon
    case .value:
      if key == Self.method { methods.append(text ?? []) }
      if key == Self.session { sessions.append(text ?? []) }
      phase = .rest
    default: break
    }
    text = nil
  }
}
