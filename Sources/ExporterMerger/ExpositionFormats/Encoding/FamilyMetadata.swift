/// The metadata of a family in a response: name, type, help text and unit.
package struct FamilyMetadata: Hashable, Sendable {
  /// The unescaped name as in text 0.0.4 and protobuf. A counter's name includes `_total`.
  package var name: String
  package var kind: FamilyKind
  package var help: String
  package var unit: String

  package init(name: String, kind: FamilyKind, help: String = "", unit: String = "") {
    self.name = name
    self.kind = kind
    self.help = help
    self.unit = unit
  }

  /// The escaped name for the `# TYPE` line.
  package func name(in output: NegotiatedFormat) -> String {
    let escaped = output.escaping.escape(metric: name)
    return output.format == .openMetrics ? kind.stem(of: escaped) ?? escaped : escaped
  }

  /// Whether there is a unit and `name` ends with it. Prometheus rejects a response with any other
  /// unit, and a unit with whitespace would end its line.
  func hasUnit(atEndOf name: String) -> Bool {
    !unit.isEmpty && unit.utf8.allSatisfy { $0 > 0x20 && $0 != 0x7F }
      && name.utf8.suffix(unit.utf8.count + 1).elementsEqual(("_" + unit).utf8)
  }

  /// The type to declare. OpenMetrics allows `counter` only if the samples end with `_total`.
  func kind(in output: NegotiatedFormat) -> FamilyKind {
    guard output.format == .openMetrics,
      kind.stem(of: output.escaping.escape(metric: name)) == nil
    else { return kind }
    return kind.fallbackKind
  }
}
