import ExpositionFormats

/// Parses an exposition and encodes it again, keeping the order of its families.
func rewrite(
  _ bytes: [UInt8], _ format: ExpositionFormat, as output: NegotiatedFormat,
  label: SeriesLabel? = nil
) throws -> [UInt8] {
  let exposition = try Exposition(
    parsing: bytes, format: format, reservedLabel: label?.name ?? "")
  var writer = FamilyWriter(output, chunk: 64)
  var result: [UInt8] = []
  func take() {
    result += writer.sink.bytes
    writer.sink.removeAll()
  }
  var names: [String] = []
  for part in exposition.parts where !names.contains(part.name) { names.append(part.name) }
  for name in names {
    let parts = exposition.parts.filter { $0.name == name }
    guard let first = parts.first else { continue }
    writer.begin(
      FamilyMetadata(name: name, kind: first.kind, help: first.help, unit: first.unit))
    for part in parts {
      let selection = SampleSelection(part, of: exposition, sourceLabel: label)
      var record: Int?
      repeat {
        record = writer.append(selection, from: record)
        take()
      } while record != nil
    }
    while !writer.end() { take() }
  }
  writer.finish()
  take()
  return result
}

func rewrite(
  _ text: String, _ format: ExpositionFormat = .text, as output: NegotiatedFormat,
  label: SeriesLabel? = nil
) throws -> String {
  String(decoding: try rewrite(Array(text.utf8), format, as: output, label: label), as: UTF8.self)
}
