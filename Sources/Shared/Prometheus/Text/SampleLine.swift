/// A fully parsed sample line of a Prometheus text response. It is needed only when a line cannot
/// be copied to the output unchanged.
struct SampleLine {
  struct Exemplar {
    var labels: [SeriesLabel]
    var value: String
    var timestamp: String?
  }

  var name: String
  var labels: [SeriesLabel] = []
  /// The value as it was written, so that no precision is lost.
  var value = ""
  var timestamp: String?
  var exemplar: Exemplar?

  /// The timestamp as Prometheus stores it: the seconds of OpenMetrics are truncated.
  func milliseconds(_ isOpenMetrics: Bool) -> Int64? {
    guard let timestamp else { return nil }
    guard isOpenMetrics else { return Int64(timestamp) }
    guard let seconds = Double(timestamp) else { return nil }
    let whole = (seconds * 1000).rounded(.towardZero)
    return Int64(exactly: whole) ?? (whole < 0 ? Int64.min : Int64.max)
  }
}

extension Exposition {
  /// Parses the line at the location that `record` holds.
  func line(_ record: SampleRecord) -> SampleLine {
    bytes.withUnsafeBufferPointer { buffer in
      var reader = LineReader(rest: UnsafeBufferPointer(rebasing: buffer[record.range])[...])
      return reader.line()
    }
  }
}

/// Splits a line that ``TextParser`` has validated. It stops early on unexpected input.
private struct LineReader {
  var rest: Slice<UnsafeBufferPointer<UInt8>>
  /// The quoted metric name that was found among the labels.
  var nameInBraces = ""

  mutating func line() -> SampleLine {
    var line = SampleLine(name: "")
    if rest.first == UInt8(ascii: "{") {
      rest.removeFirst()
      line.labels = labels()
      line.name = nameInBraces
    } else {
      line.name = token(until: UInt8(ascii: "{"))
      skipBlanks()
      if rest.first == UInt8(ascii: "{") {
        rest.removeFirst()
        line.labels = labels()
      }
    }
    skipBlanks()
    line.value = token()
    skipBlanks()
    if let byte = rest.first, byte != UInt8(ascii: "#") { line.timestamp = token() }
    skipBlanks()
    if rest.first == UInt8(ascii: "#") {
      rest.removeFirst()
      skipBlanks()
      _ = rest.popFirst()
      let labels = labels()
      skipBlanks()
      let value = token()
      skipBlanks()
      line.exemplar = SampleLine.Exemplar(
        labels: labels, value: value, timestamp: rest.isEmpty ? nil : token())
    }
    return line
  }

  /// Reads labels up to and including the closing brace.
  private mutating func labels() -> [SeriesLabel] {
    var labels: [SeriesLabel] = []
    while true {
      skipBlanks()
      guard let byte = rest.first else { return labels }
      switch byte {
      case UInt8(ascii: "}"):
        rest.removeFirst()
        return labels
      case UInt8(ascii: ","): rest.removeFirst()
      default:
        let name = byte == UInt8(ascii: "\"") ? quoted() : token(until: UInt8(ascii: "="))
        skipBlanks()
        guard rest.first == UInt8(ascii: "=") else {
          nameInBraces = name
          if name.isEmpty { return labels }
          continue
        }
        rest.removeFirst()
        skipBlanks()
        labels.append(SeriesLabel(name, quoted()))
      }
    }
  }

  private mutating func quoted() -> String {
    _ = rest.popFirst()
    var end = rest.startIndex
    while end < rest.endIndex, rest[end] != UInt8(ascii: "\"") {
      end += rest[end] == UInt8(ascii: "\\") ? 2 : 1
    }
    let contents = rest[..<min(end, rest.endIndex)]
    rest = rest[contents.endIndex...].dropFirst()
    return TextEscapes.unescape(UnsafeBufferPointer(rebasing: contents))
  }

  private mutating func token(until end: UInt8 = UInt8(ascii: " ")) -> String {
    let token = rest.prefix { $0 != end && $0 != UInt8(ascii: " ") && $0 != UInt8(ascii: "\t") }
    rest = rest[token.endIndex...]
    return String(decoding: token, as: UTF8.self)
  }

  private mutating func skipBlanks() {
    rest = rest.drop { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") }
  }
}
