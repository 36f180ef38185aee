import ExpositionFormats

/// A scrape response that is accepted can be written in every format, and that output is accepted.
enum PrometheusTarget {
  static func run(_ input: [UInt8], as formats: [ExpositionFormat]) throws -> Bool {
    let expositions = formats.compactMap {
      try? Exposition(parsing: input, format: $0, reservedLabel: "source")
    }
    let escaping = EscapingScheme.allCases[input.count % EscapingScheme.allCases.count]
    for exposition in expositions {
      for format in ExpositionFormat.allCases {
        let output = write(exposition, as: NegotiatedFormat(format, escaping: escaping))
        do {
          _ = try Exposition(parsing: output, format: format)
        } catch {
          let text = String(decoding: output, as: UTF8.self).debugDescription
          throw Violation(description: "\(exposition.format) as \(format): \(error)\n\(text)")
        }
      }
    }
    return !expositions.isEmpty
  }

  private static func write(_ exposition: Exposition, as format: NegotiatedFormat) -> [UInt8] {
    var writer = FamilyWriter(format)
    var output: [UInt8] = []
    func drain() {
      output += writer.sink.bytes
      writer.sink.removeAll()
    }
    for part in exposition.parts {
      writer.begin(
        FamilyMetadata(name: part.name, kind: part.kind, help: part.help, unit: part.unit))
      let samples = SampleSelection(part, of: exposition, sourceLabel: SeriesLabel("source", "a"))
      var next: Int?
      repeat {
        next = writer.append(samples, from: next)
        drain()
      } while next != nil
      while !writer.end() { drain() }
    }
    writer.finish()
    drain()
    return output
  }
}
