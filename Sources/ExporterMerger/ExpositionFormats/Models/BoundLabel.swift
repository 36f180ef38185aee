import Prometheus

/// Parses and formats bounds: the `le` label of histogram buckets and the `quantile` label of
/// summaries.
///
/// Prometheus stores the OpenMetrics spelling (`1.0`, `1e+06`) for bounds that it reads from
/// protobuf. Prometheus 3 also normalizes bounds in text, but only after a `# TYPE` line that says
/// `histogram` or `summary`. A sample that changes its type or format must still be stored with the
/// same spelling, or it becomes a different series.
enum BoundLabel {
  /// Parses a label value; `nil` if it is not a number.
  static func value(of text: String) -> Double? {
    var text = text
    return text.withUTF8 { FloatSyntax.value(of: $0) }
  }

  /// Formats a bound like Go's `%g` with the fewest digits, adding `.0` to whole numbers.
  static func text(of bound: Double) -> String {
    guard bound.isFinite else { return ExpositionEncoder.text(of: bound) }
    if bound == 0 { return "0.0" }
    // Swift and Go differ only in that Go uses an exponent from a million on.
    let plain = bound.magnitude.description
    guard bound.magnitude >= 1e6, !plain.contains("e") else { return bound.description }
    let exponent = plain.prefix { $0 != "." }.count - 1
    var digits = plain.filter { $0 != "." }
    while digits.last == "0" { digits.removeLast() }
    if digits.count > 1 { digits.insert(".", at: digits.index(after: digits.startIndex)) }
    let sign = bound < 0 ? "-" : ""
    let padding = exponent < 10 ? "0" : ""
    return "\(sign)\(digits)e+\(padding)\(exponent)"
  }

  /// Normalizes the value of the label `name`, if it is present and a number.
  static func normalize(_ name: String, in labels: inout [SeriesLabel]) {
    guard let index = labels.firstIndex(where: { $0.name == name }),
      let bound = value(of: labels[index].value)
    else { return }
    labels[index].value = text(of: bound)
  }
}

/// Remembers formatted bounds, because all series of a family usually have the same ones.
struct BoundSpellings {
  /// A direct-mapped cache: each bound has one slot, which the upper bits of its hash select.
  private var slots = Array(repeating: (bound: 0.0, text: "0.0"), count: 1 << 10)

  /// Calls `body` with the bytes of ``BoundLabel/text(of:)``.
  mutating func withText<Result>(
    of bound: Double, _ body: (UnsafeBufferPointer<UInt8>) -> Result
  ) -> Result {
    let index = Int(SeriesHash.fold(0, bound.bitPattern.byteSwapped) >> 54)
    if slots[index].bound != bound { slots[index] = (bound, BoundLabel.text(of: bound)) }
    return slots[index].text.withUTF8(body)
  }
}
