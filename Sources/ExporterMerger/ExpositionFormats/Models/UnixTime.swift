/// A sample or exemplar timestamp: the time since 1970, with nanosecond precision.
struct UnixTime: Hashable, Sendable {
  /// The exclusive bound on the magnitude of `seconds`. It covers every `Int64` of milliseconds.
  static let endOfSeconds: Int64 = 9_300_000_000_000_000

  var seconds: Int64
  var nanoseconds: Int32

  init(seconds: Int64 = 0, nanoseconds: Int32 = 0) {
    self.seconds = seconds
    self.nanoseconds = nanoseconds
  }

  /// Parses decimal seconds. Fails if the text is not a number or is out of range.
  init?(_ text: UnsafeBufferPointer<UInt8>) {
    guard let value = FloatSyntax.value(of: text), abs(value) < Double(Self.endOfSeconds) else {
      return nil
    }
    // Use the digits where possible: a `Double` cannot hold nine decimals of a current time.
    let point = text.firstIndex(of: UInt8(ascii: ".")) ?? text.count
    let fraction = text[point...].dropFirst().prefix(9)
    if point < text.count, value >= 0, text[point...].dropFirst().allSatisfy(\.isDigit),
      let whole = Self.integer(UnsafeBufferPointer(rebasing: text[..<point]))
    {
      var nanoseconds = fraction.reduce(Int32(0)) { $0 * 10 + Int32($1 & 0xF) }
      for _ in fraction.count..<9 { nanoseconds *= 10 }
      self.init(seconds: whole, nanoseconds: nanoseconds)
    } else {
      let whole = value.rounded(.down)
      self.init(
        seconds: Int64(whole), nanoseconds: min(999_999_999, Int32((value - whole) * 1e9)))
    }
  }

  init(milliseconds: Int64) {
    let (quotient, remainder) = milliseconds.quotientAndRemainder(dividingBy: 1000)
    let (seconds, rest) = remainder < 0 ? (quotient - 1, remainder + 1000) : (quotient, remainder)
    self.init(seconds: seconds, nanoseconds: Int32(rest) * 1_000_000)
  }

  /// Parses the timestamp of a sample as Prometheus stores it: the seconds of OpenMetrics are
  /// truncated to milliseconds.
  static func milliseconds(_ text: UnsafeBufferPointer<UInt8>, isOpenMetrics: Bool) -> Int64? {
    guard isOpenMetrics else { return integer(text) }
    guard let seconds = FloatSyntax.value(of: text) else { return nil }
    let whole = (seconds * 1000).rounded(.towardZero)
    return Int64(exactly: whole) ?? (whole < 0 ? Int64.min : Int64.max)
  }

  private static func integer(_ text: UnsafeBufferPointer<UInt8>) -> Int64? {
    // Eighteen digits cannot overflow.
    guard (1...18).contains(text.count), text.allSatisfy(\.isDigit) else {
      return Int64(String(decoding: text, as: UTF8.self))
    }
    return text.reduce(0) { $0 &* 10 &+ Int64($1 & 0xF) }
  }

  /// Seconds, with as many decimals as needed.
  var text: String {
    guard nanoseconds != 0 else { return String(seconds) }
    if seconds < 0 { return (Double(seconds) + Double(nanoseconds) / 1e9).description }
    var digits = String(nanoseconds + 1_000_000_000).dropFirst()
    while digits.last == "0" { digits.removeLast() }
    return "\(seconds).\(digits)"
  }
}
