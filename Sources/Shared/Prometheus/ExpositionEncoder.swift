/// Writes metric families in Prometheus' text format 0.0.4.
///
/// The caller passes each family once, with all its samples: a family may not be split.
/// See https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format.
package struct ExpositionEncoder: Sendable {
  /// The media type of what this encoder writes.
  package static let contentType = "text/plain; version=0.0.4; charset=utf-8"

  /// The output so far, as valid UTF-8.
  package private(set) var bytes: [UInt8] = []

  package init(reservingCapacity capacity: Int = 0) { bytes.reserveCapacity(capacity) }

  package static func encode(_ families: some Sequence<MetricFamily>) -> [UInt8] {
    var encoder = ExpositionEncoder()
    for family in families { encoder.append(family) }
    return encoder.bytes
  }

  package mutating func append(_ family: MetricFamily) {
    if !family.help.isEmpty {
      write("# HELP ", family.name.text, " ")
      write(Self.escaped(family.help, quotes: false))
      write("\n")
    }
    write("# TYPE ", family.name.text, " ", family.kind.rawValue, "\n")
    for sample in family.samples { append(sample) }
  }

  private mutating func append(_ sample: Sample) {
    write(sample.name.text)
    if !sample.labels.isEmpty {
      write("{")
      for (index, label) in sample.labels.enumerated() {
        write(index == 0 ? "" : ",", label.name, "=\"")
        write(Self.escaped(label.value, quotes: true))
        write("\"")
      }
      write("}")
    }
    write(" ", Self.text(of: sample.value))
    if let timestamp = sample.timestampMilliseconds { write(" ", timestamp.description) }
    write("\n")
  }

  /// Formats a number so that Go's `ParseFloat` reads it. Integers have no fraction.
  package static func text(of value: Double) -> String {
    if value.isNaN { return "NaN" }
    if value.isInfinite { return value < 0 ? "-Inf" : "+Inf" }
    if let whole = Int64(exactly: value), abs(value) < 1e15 {
      return whole < 0 ? whole.description : digits(of: whole)
    }
    return value.description
  }

  /// Formats a number of up to 15 digits. `description` looks up protocol conformances for each.
  private static func digits(of number: Int64) -> String {
    String(unsafeUninitializedCapacity: 15) { buffer in
      var (rest, count) = (number, 0)
      repeat {
        buffer[count] = UInt8(ascii: "0") + UInt8(rest % 10)
        rest /= 10
        count += 1
      } while rest > 0
      for index in 0..<count / 2 { buffer.swapAt(index, count - 1 - index) }
      return count
    }
  }

  /// Escapes backslashes, line feeds and quotes as `\\`, `\n` and `\"`.
  ///
  /// Pass `quotes: false` where quotes are not escaped, as in the help text of format 0.0.4.
  package static func escaped(_ text: String, quotes: Bool) -> String {
    let backslash = UInt8(ascii: "\\")
    let lineFeed = UInt8(ascii: "\n")
    func needsEscape(_ byte: UInt8) -> Bool {
      byte == backslash || byte == lineFeed || (quotes && byte == UInt8(ascii: "\""))
    }
    guard text.utf8.contains(where: needsEscape) else { return text }
    var result: [UInt8] = []
    for byte in text.utf8 {
      if needsEscape(byte) { result.append(backslash) }
      result.append(byte == lineFeed ? UInt8(ascii: "n") : byte)
    }
    return String(decoding: result, as: UTF8.self)
  }

  private mutating func write(_ parts: String...) {
    for part in parts { bytes.append(contentsOf: part.utf8) }
  }
}
