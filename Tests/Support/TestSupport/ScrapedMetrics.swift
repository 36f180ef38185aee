import FoundationEssentials
import LocalServers

/// A strict parser for the Prometheus text format.
package struct ScrapedMetrics {
  struct Malformed: Error {
    let line: String
  }

  /// Kinds by family name.
  package private(set) var kinds: [String: String] = [:]
  /// Values by name and labels as written.
  package private(set) var samples: [String: Double] = [:]

  package init(_ text: String) throws {
    for line in text.split(separator: "\n") {
      if line.hasPrefix("# TYPE ") {
        let words = line.split(separator: " ")
        guard words.count == 4, kinds[String(words[2])] == nil else {
          throw Malformed(line: String(line))
        }
        kinds[String(words[2])] = String(words[3])
      } else if !line.hasPrefix("# HELP ") {
        try read(sample: line)
      }
    }
  }

  private mutating func read(sample line: Substring) throws {
    let pattern = #/([a-zA-Z_:][a-zA-Z0-9_:]*)((?:\{[^{}]*\})?) ([^ ]+)/#
    guard let match = line.wholeMatch(of: pattern), let value = Double(match.3) else {
      throw Malformed(line: String(line))
    }
    let name = String(match.1)
    let families =
      [name]
      + ["_bucket", "_sum", "_count"].compactMap { suffix in
        name.hasSuffix(suffix) ? String(name.dropLast(suffix.count)) : nil
      }
    let series = name + match.2
    guard families.contains(where: { kinds[$0] != nil }), samples[series] == nil else {
      throw Malformed(line: String(line))
    }
    samples[series] = value
  }

  /// The sum of the samples of a name whose labels contain `label`.
  package func sum(_ name: String, _ label: String = "") -> Double {
    samples.reduce(0) { sum, sample in
      let isMeant = sample.key == name || sample.key.hasPrefix("\(name){")
      return isMeant && sample.key.contains(label) ? sum + sample.value : sum
    }
  }

  /// Lists the metrics whose name, type or labels are missing from a program's page in
  /// `docs/reference`.
  ///
  /// To add a metric there, describe it in `docs/reference/data` and run `make reference`.
  package func undocumentedMetrics(of program: String) throws -> [String] {
    let page = "\(Repository.root)/docs/reference/\(program).md"
    let text = try String(contentsOfFile: page, encoding: .utf8)
    var documented: [Substring: (kind: Substring, labels: Set<Substring>)] = [:]
    for row in text.matches(of: #/(?m)^\| `([a-z_]+)(?:\{([^}]*)\})?` \| ([a-z]+) \|/#) {
      documented[row.1] = (row.3, Set(row.2?.split(separator: ",") ?? []))
    }
    return kinds.flatMap { name, kind in
      guard let metric = documented[name[...]], metric.kind == kind else {
        return ["\(name) (\(kind))"]
      }
      let prefixes = ["{", "_bucket{", "_sum{", "_count{"].map { name + $0 }
      return samples.keys.filter { series in
        guard prefixes.contains(where: series.hasPrefix) else { return false }
        let labels = series.matches(of: #/([a-z_]+)="/#).map(\.1).filter { $0 != "le" }
        return !metric.labels.isSuperset(of: labels)
      }
    }
  }
}
