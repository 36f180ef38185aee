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
    var text = timestamp
    return text?.withUTF8 { UnixTime.milliseconds($0, isOpenMetrics: isOpenMetrics) }
  }
}

extension Exposition {
  /// Parses the line at the location that `record` holds.
  func line(_ record: SampleRecord) -> SampleLine {
    func text(_ bytes: UnsafeBufferPointer<UInt8>) -> String {
      String(decoding: bytes, as: UTF8.self)
    }
    return bytes.withUnsafeBufferPointer { buffer in
      guard let bytes = buffer.baseAddress else { return SampleLine(name: "") }
      var reader = LineReader(record, in: bytes)
      let (labels, numbers) = (reader.labels(), reader.numbers())
      var line = SampleLine(
        name: reader.name.text, labels: labels, value: text(numbers.value),
        timestamp: numbers.timestamp.map(text))
      if reader.beginExemplar() {
        let (labels, numbers) = (reader.labels(), reader.numbers())
        line.exemplar = SampleLine.Exemplar(
          labels: labels, value: text(numbers.value), timestamp: numbers.timestamp.map(text))
      }
      return line
    }
  }
}
