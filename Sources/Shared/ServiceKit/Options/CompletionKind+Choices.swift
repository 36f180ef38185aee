package import ArgumentParser

extension CompletionKind {
  /// Lists an enumeration's raw values, for shell completion and the generated option reference.
  package static func choices<Choice>(of type: Choice.Type) -> CompletionKind
  where Choice: CaseIterable & RawRepresentable, Choice.RawValue == String {
    .list(type.allCases.map(\.rawValue))
  }
}
