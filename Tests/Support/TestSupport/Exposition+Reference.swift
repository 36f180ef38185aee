import Glibc
import LocalServers
import Testing

extension Exposition {
  /// Expects each family that a program serves in its page of docs/reference, with its type and labels.
  ///
  /// The page takes them from the section on metrics of the component's README: write a new metric
  /// down there, then `make reference`.
  func expectReference(of program: String) throws {
    let page = "docs/reference/\(program).md"
    let root = try PythonClients.repository(with: page)
    let text = try #require(Self.read("\(root)/\(page)"))
    var known: [Substring: (kind: Substring, labels: Set<Substring>)] = [:]
    for row in text.matches(of: #/(?m)^\| `([a-z_]+)(?:\{([^}]*)\})?` \| ([a-z]+) \|/#) {
      known[row.1] = (row.3, Set(row.2?.split(separator: ",") ?? []))
    }
    for (name, kind) in kinds {
      let metric = known[name[...]]
      #expect(metric?.kind == kind[...], "\(name), a \(kind), is not in \(page)")
      guard let metric else { continue }
      for series in samples.keys
      where series == name
        || ["{", "_bucket{", "_sum{", "_count{"].contains(where: { series.hasPrefix(name + $0) })
      {
        let labels = series.matches(of: #/([a-z_]+)="/#).map(\.1).filter { $0 != "le" }
        #expect(metric.labels.isSuperset(of: labels), "\(series) has labels that \(page) lacks")
      }
    }
  }

  private static func read(_ path: String) -> String? {
    guard let file = fopen(path, "r") else { return nil }
    defer { fclose(file) }
    var bytes: [UInt8] = []
    var part = [UInt8](repeating: 0, count: 65536)
    while case let count = fread(&part, 1, part.count, file), count > 0 {
      bytes += part[..<count]
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}
