package import ArgumentParser

extension CompletionKind {
  /// What ``OptionReader/choice(_:flag:default:)`` takes, for shells and the reference of options.
  package static func choices<Choice>(of type: Choice.Type) -> CompletionKind
  where Choice: CaseIterable & RawRepresentable, Choice.RawValue == String {
    .list(type.allCases.map(\.rawValue))
  }
}
