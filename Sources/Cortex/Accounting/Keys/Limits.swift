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

  /// Returns the stricter of each limit. Of two lists of models with none in common, the first applies.
  func restricted(by other: Limits) -> Limits {
    var limits = completed(by: other)
    if budget != nil || other.budget != nil {
      let lower = other.budgetPerMonth < budgetPerMonth ? other : self
      limits.budget = lower.budget
      limits.period = lower.period
    }
    if let tools, let others = other.tools { limits.tools = tools.intersection(others) }
    if let models, let others = other.models {
      let common =
        models.filter { other.allows(model: $0.text) }
        + others.filter { allows(model: $0.text) && !models.contains($0) }
      if !common.isEmpty { limits.models = common }
    }
    return limits
  }

  private var budgetPerMonth: Int {
    budget.map { $0.billionths * (period == .day ? 31 : 1) } ?? .max
  }

  func allows(model: String?) -> Bool {
    guard let models else { return true }
    guard let model else { return false }
    return models.contains { $0.matches(model) }
  }
}
