import ExpositionFormats
import TestSupport
import Testing

@Suite struct TextToProtobufTests {
  private let output = NegotiatedFormat(.protobuf, escaping: .allowUTF8)

  private func convert(_ text: String, _ format: ExpositionFormat = .text) throws -> [UInt8] {
    try rewrite(Array(text.utf8), format, as: output)
  }

  private func gauge(_ value: Double, labels: [(String, String)] = []) -> [UInt8] {
    let metric = Message { metric in
      for (name, value) in labels { metric.add(1, Message.label(name, value)) }
      metric.add(2) { $0.add(1, value) }
    }
    return Message.exposition(.family("g", type: 1, metric))
  }

  @Test func numbersAreRoundedAsByTheStandardLibrary() throws {
    var random = SeededRandom(seed: 5)
    var numbers = [
      "-0", ".5", "5.", "+Inf", "-infinity", "NaN", "1e27", "1e28", "1e-27", "1e-28", "4.9e-324",
      "0e999999999999", "18446744073709551616", "9999999999999999999.9",
      // Halfway between two values, and just above.
      "9007199254740993", "9007199254740993.0", "9007199254740993.001", "4503599627370496.5",
      "9007199254740993.00000000000000000001",
    ]
    for _ in 0..<Soak.size(1000, soaking: 100_000) {
      var digits = (0..<Int.random(in: 1...24, using: &random)).map { _ in
        String(Int.random(in: 0...9, using: &random))
      }
      digits.insert(".", at: Int.random(in: 0...digits.count, using: &random))
      let exponent = "e\(Int.random(in: -30...30, using: &random))"
      numbers.append(digits.joined() + (Bool.random(using: &random) ? exponent : ""))
    }
    for number in numbers {
      let expected = gauge(try #require(Double(number)))
      #expect(try convert("# TYPE g gauge\ng \(number)\n") == expected, "\(number)")
    }
  }

  /// The lengths lie around those at which a message's length needs another byte.
  @Test(arguments: [0...17, 100...130, 16_350...16_390])
  func everySpellingOfALineGivesTheSameMessage(lengths: ClosedRange<Int>) throws {
    for length in lengths {
      for (escaped, tail) in [("", ""), (#"\\\"\n"#, "\\\"\n"), ("é},=", "é},=")] {
        let start = String(repeating: "x", count: length)
        let value = "\"\(start)\(escaped)\""
        let expected = gauge(1, labels: [("a", start + tail), ("long_name", "b")])
        for line in [
          "g{a=\(value),long_name=\"b\"} 1", " g { a = \(value) , long_name=\"b\", }\t1 ",
          "{\"a\"=\(value),\"g\",long_name=\"b\"} 1",
        ] {
          #expect(try convert("# TYPE g gauge\n\(line)\n") == expected, "\(length)")
        }
      }
    }
  }

  @Test func theOrderOfLinesAndLabelsDoesNotChangeAHistogram() throws {
    var random = SeededRandom(seed: 9)
    let samples = [
      ("bucket", [#"le="0.5""#], "1 # {t=\"x\"} 0.25 7.5"), ("bucket", [#"le="+Inf""#], "2"),
      ("sum", [], "3"), ("count", [], "2"), ("created", [], "4.5"),
    ]
    func text(_ lines: [String]) -> String { "# TYPE h histogram\n\(lines.joined())# EOF\n" }
    for _ in 0..<20 {
      var (first, ordered, mixed): ([String], [String], [String]) = ([], [], [])
      for series in 0..<5 {
        for (index, (suffix, bound, value)) in samples.enumerated() {
          let labels = ["a=\"\(series)\"", "b=\"\(4 - series)\""] + bound
          func line(_ labels: [String]) -> String {
            "h_\(suffix){\(labels.joined(separator: ","))} \(value)\n"
          }
          ordered.append(line(labels))
          // The first line of a series determines its position and the order of its labels.
          if index == 0 {
            first.append(line(labels))
          } else {
            mixed.append(line(labels.shuffled(using: &random)))
          }
        }
      }
      let shuffled = text(first + mixed.shuffled(using: &random))
      #expect(try convert(shuffled, .openMetrics) == convert(text(ordered), .openMetrics))
    }
  }

  /// Go's client library writes creation and exemplar times like this.
  @Test func aTimeMayHaveAnExponent() throws {
    func counter(at time: String) throws -> [UInt8] {
      try convert(
        "# TYPE c counter\nc_total 1 # {} 1 \(time)\nc_created \(time)\n# EOF\n", .openMetrics)
    }
    #expect(try counter(at: "1.7000000005e+09") == counter(at: "1700000000.5"))
  }

  @Test func aLargeFamilyIsWrittenInChunks() throws {
    let text = (0..<100).map { "g{a=\"\($0)\"} 1\n" }.joined()
    let exposition = try Exposition(parsing: Array(text.utf8), format: .text)
    var writer = FamilyWriter(output, chunk: 100)
    writer.begin(FamilyMetadata(name: "g", kind: .unknown))
    for part in exposition.parts {
      _ = writer.append(SampleSelection(part, of: exposition, sourceLabel: nil), from: nil)
    }
    var bytes: [UInt8] = []
    while !writer.end() {
      #expect(writer.sink.count == 100)
      bytes += writer.sink.bytes
      writer.sink.removeAll()
    }
    #expect(writer.sink.count <= 100)
    #expect(
      try Exposition(parsing: bytes + writer.sink.bytes, format: .protobuf).sampleCount == 100)
  }
}
