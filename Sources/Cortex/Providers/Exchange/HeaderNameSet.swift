/// A set of header names and name prefixes that ignores case. A lookup allocates nothing.
struct HeaderNameSet: Sendable {
  /// The lowercase names, indexed by their length.
  private let names: [[[UInt8]]]
  private let prefixes: [[UInt8]]

  /// - Parameter patterns: Lowercase names. One that ends with `*` is a prefix.
  init(_ patterns: [String]) {
    let exact = patterns.filter { !$0.hasSuffix("*") }.map { Array($0.utf8) }
    names = (0...exact.reduce(0) { max($0, $1.count) }).map { length in
      exact.filter { $0.count == length }
    }
    prefixes = patterns.filter { $0.hasSuffix("*") }.map { Array($0.utf8.dropLast()) }
  }

  /// - Parameter name: An HTTP token.
  func contains(_ name: String) -> Bool {
    var name = name
    return name.withUTF8 { name in
      func begins(with prefix: [UInt8]) -> Bool {
        prefix.count <= name.count && prefix.indices.allSatisfy { prefix[$0] == name[$0] | 0x20 }
      }
      return name.count < names.count && names[name.count].contains(where: begins)
        || prefixes.contains(where: begins)
    }
  }
}
