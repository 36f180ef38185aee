import LLMProtocols

/// What a user or an API key may use. A field that is nil sets no limit of its own.
struct Limits: Sendable {
  /// The amount per ``period``.
  var budget: Money?
  var period: Period.Length?
  var models: [ModelPattern]?
  /// What an agent may use.
  var tools: Set<ToolGrant>?

  /// Returns these limits, with each missing field taken from `defaults`.
  func completed(by defaults: Limits?) -> Limits {
    Limits(
      budget: budget ?? defaults?.budget, period: period ?? defaults?.period,
      models: models ?? defaults?.models, tools: tools ?? defaults?.tools)
  }

  func allows(model: String?) -> Bool {
    guard let models else { return true }
    guard let model else { return false }
    return models.contains { $0.matches(model) }
  }
}
