import JSON

/// A request parameter that may be left out for a provider that refuses it.
struct OptionalParameter {
  private enum Condition {
    /// The parameter is a hint, or the gateway adds it.
    case always
    /// The parameter affects the output. A client of the provider's own API gets the refusal, but
    /// a client of another API cannot know what the provider accepts.
    case translated
    /// The provider behaves like this anyway if it does not know the parameter.
    case equal(JSONValue)
  }

  /// Member names separated by dots. `*` stands for each element of a list.
  let path: String
  private let condition: Condition

  static let all: [Self] =
    [
      "stream_options", "user", "safety_identifier", "metadata", "client_metadata", "service_tier",
      "prompt_cache_key", "prompt_cache_retention", "verbosity", "text.verbosity",
      "reasoning_effort", "reasoning.effort", "reasoning.summary", "reasoning.context",
      "output_config.effort", "messages.*.reasoning_content", "messages.*.reasoning",
      "messages.*.reasoning_details", "messages.*.thinking_blocks",
      "messages.*.tool_calls.*.extra_content",
    ].map { Self($0, .always) }
    + [
      "temperature", "top_p", "top_k", "parallel_tool_calls", "tools.*.strict",
      "tools.*.function.strict", "tools.*.cache_control", "system.*.cache_control",
      "messages.*.content.*.cache_control",
    ].map { Self($0, .translated) }
    + [
      Self("store", .equal(false)), Self("tool_choice", .equal("auto")),
      Self("include", .equal(["reasoning.encrypted_content"])),
    ]

  private init(_ path: String, _ condition: Condition) {
    self.path = path
    self.condition = condition
  }

  /// The last member name of the path.
  var name: String { String(path.split(separator: ".").last ?? "") }

  /// Removes the parameter if that is safe.
  func remove(from request: inout RequestDraft) {
    let steps = path.split(separator: ".").map(String.init)
    switch condition {
    case .always: break
    case .translated: guard request.isTranslated else { return }
    case .equal(let value): guard request[path] == value else { return }
    }
    guard let value = request[steps[0]] else { return }
    request[steps[0]] = Self.removing(steps.dropFirst(), from: value)
  }

  /// Returns nil if nothing is left of `value`.
  private static func removing(_ steps: ArraySlice<String>, from value: JSONValue) -> JSONValue? {
    guard let step = steps.first else { return nil }
    if step == "*", let elements = value.array {
      return .array(elements.map { removing(steps.dropFirst(), from: $0) ?? [:] })
    }
    guard let member = value[step] else { return value }
    var value = value
    value[step] = removing(steps.dropFirst(), from: member)
    return value == [:] ? nil : value
  }
}
