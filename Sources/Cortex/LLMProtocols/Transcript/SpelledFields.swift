import JSON

/// The members of an object that are not null, by their names in lower case.
///
/// Providers disagree about repeated fields and about the case of names, so a transcript has every spelling.
struct SpelledFields {
  private var values: [String: [JSONNode]] = [:]

  init(_ node: JSONNode) {
    for (key, value) in node.members where !value.isNull {
      values[RequestReferences.folded(key), default: []].append(value)
    }
  }

  /// The values of all spellings of these names.
  subscript(_ names: String...) -> [JSONNode] { names.flatMap { values[$0] ?? [] } }
}
