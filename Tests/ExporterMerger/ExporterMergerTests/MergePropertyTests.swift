import ExporterMerger
import ExpositionFormats
import TestSupport
import Testing

/// Properties of every response, for random sources.
@Suite struct MergePropertyTests {
  /// Families whose names collide.
  fileprivate struct RandomSource {
    static let bases = ["a", "a_total", "a_info", "a_bucket", "a_sum", "a_created", "b.c", "b_c"]

    let text: String
    let format: ExpositionFormat

    init(using random: inout SeededRandom) {
      let isOpenMetrics = Bool.random(using: &random)
      format = isOpenMetrics ? .openMetrics : .text
      var kinds = [
        "counter", "gauge", "histogram", "summary", isOpenMetrics ? "unknown" : "untyped",
      ]
      if isOpenMetrics { kinds += ["info", "stateset", "gaugehistogram"] }
      var text = ""
      for base in Self.bases.shuffled(using: &random).prefix(Int.random(in: 1...4, using: &random))
      {
        let isTyped = Int.random(in: 0..<5, using: &random) > 0
        let kind = isTyped ? kinds.randomElement(using: &random) ?? "gauge" : "unknown"
        func line(_ suffix: String, _ label: String = "") {
          let name = base + suffix
          if name.contains(".") {
            text += "{\"\(name)\"\(label.isEmpty ? "" : "," + label)} 1\n"
          } else {
            text += "\(name){\(label)} 1\n"
          }
        }
        if isTyped { text += "# TYPE \(base.contains(".") ? "\"\(base)\"" : base) \(kind)\n" }
        switch kind {
        case "counter" where isOpenMetrics:
          line("_total", "x=\"1\"")
          line("_created", "x=\"1\"")
        case "info": line("_info", "x=\"1\"")
        case "histogram", "gaugehistogram":
          let mark = kind == "histogram" ? "_" : "_g"
          line("_bucket", "le=\"0.5\"")
          line("_bucket", "le=\"+Inf\"")
          if Bool.random(using: &random) { line(mark + "sum") }
          line(mark + "count")
        case "summary":
          line("", "quantile=\"0.5\"")
          if Bool.random(using: &random) { line("_sum") }
          line("_count")
        default: line("", "x=\"\(Int.random(in: 0...2, using: &random))\"")
        }
      }
      self.text = text + (isOpenMetrics ? "# EOF\n" : "")
    }
  }

  private func write(_ plan: MergePlan, _ output: NegotiatedFormat) -> [UInt8] {
    var writer = FamilyWriter(output, chunk: 1 << 20)
    for family in plan.families {
      writer.begin(family.head)
      for selection in family.selections { _ = writer.append(selection, from: nil) }
      #expect(writer.end() == true)
    }
    writer.finish()
    return writer.sink.bytes
  }

  @Test(arguments: ExpositionFormat.allCases)
  func summariesThatAreEscapedToOneNameKeepAllSamples(format: ExpositionFormat) throws {
    let text = ["a_b", "a.b"].map {
      "# TYPE \"\($0)\" summary\n{\"\($0)_sum\"} 1\n{\"\($0)_count\"} 1\n"
    }
    let source = try Exposition(parsing: Array(text.joined().utf8), format: .text)
    let output = NegotiatedFormat(format, escaping: .underscores)
    let bytes = write(MergePlan([MergeInput(source, label: nil)], for: output), output)
    let response = try Exposition(parsing: bytes, format: format)
    #expect(response.sampleCount + response.duplicates == 4)
  }

  @Test func everyResponseParsesNamesFamiliesOnceAndHasAllSamples() throws {
    var random = SeededRandom(seed: 5)
    for _ in 0..<Soak.size(60, soaking: 300) {
      let sources = (0..<Int.random(in: 1...4, using: &random)).map { _ in
        RandomSource(using: &random)
      }
      for output in ExpositionFormat.allCases.flatMap({ format in
        EscapingScheme.allCases.map { NegotiatedFormat(format, escaping: $0) }
      }) {
        var inputs: [MergeInput] = []
        for (number, source) in sources.enumerated() {
          var bytes = Array(source.text.utf8)
          var format = source.format
          if Bool.random(using: &random) {
            // Convert it to what a protobuf source would send.
            let whole = try Exposition(parsing: bytes, format: format)
            let message = NegotiatedFormat(.protobuf, escaping: .allowUTF8)
            bytes = write(MergePlan([MergeInput(whole, label: nil)], for: message), message)
            format = .protobuf
          }
          inputs.append(
            MergeInput(
              try Exposition(parsing: bytes, format: format, reservedLabel: "src"),
              label: SeriesLabel("src", "\(number)")))
        }
        let plan = MergePlan(inputs, for: output)
        let bytes = write(plan, output)
        let response: Exposition
        do {
          response = try Exposition(parsing: bytes, format: output.format)
        } catch {
          Issue.record("\(error) in \(String(decoding: bytes, as: UTF8.self)) of \(sources)")
          continue
        }
        // Different names may be escaped to one.
        if output.escaping == .allowUTF8 { #expect(response.duplicates == 0, "\(sources)") }
        let sent = inputs.reduce(0) { $0 + $1.exposition.sampleCount }
        #expect(
          response.sampleCount + response.duplicates == sent,
          "\(output) from \(inputs.map(\.exposition.format)): \(sources)")
        if output.format != .protobuf {
          let types = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
            .filter { $0.hasPrefix("# TYPE ") }.map { $0.split(separator: " ")[2] }
          #expect(Set(types).count == types.count, "\(types) of \(sources)")
        }
      }
    }
  }
}
