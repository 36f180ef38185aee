package import JSON

/// What the model catalog says about the requests that a model accepts.
package struct ModelFacts: Sendable {
  package var limits: ModelLimits
  /// Whether the model reasons without being asked to; nil if that is unknown.
  package let reasonsByDefault: Bool?
  /// They apply from the first request on, so no refusal has to reveal them.
  private(set) var quirks: [Quirk] = []

  /// Reads an entry of LiteLLM's table. A missing field means that the fact is unknown.
  package init(_ entry: JSONNode, name: String) {
    func supports(_ feature: String) -> Bool? { entry.member("supports_\(feature)")?.bool }
    limits = ModelLimits(entry)
    let isClaude = name.containsBytes(of: "claude-")
    reasonsByDefault =
      isClaude
      ? ["thinking_always_on", "thinking_on_by_default"].contains { entry.member($0)?.bool == true }
      : entry.member("default_reasoning_effort")?.string.map { $0 != "none" }
        ?? supports("reasoning")
    if supports("forced_tool_use") == false { quirks.append(.noForcedTools) }
    if supports("assistant_prefill") == false { quirks.append(.noPrefill) }
    if supports("native_structured_output") == false { quirks.append(.noStructuredOutput) }
    if supports("sampling_params") == false {
      quirks += ["temperature", "top_p", "top_k"].map { .unsupported($0, .messages) }
    }
    if supports("adaptive_thinking") == true {
      quirks.append(supports("legacy_thinking") == true ? .adaptiveThinking : .adaptiveThinkingOnly)
    } else if isClaude, supports("reasoning") == true, supports("assistant_prefill") == true {
      // The table never denies adaptive thinking, but Claude lost prefills when it gained that.
      quirks.append(.budgetThinkingOnly)
      if supports("output_config") != true {
        quirks.append(.unsupported("output_config.effort", .messages))
      }
    }
    let efforts = Self.efforts(in: entry)
    quirks += ModelRequest.efforts.filter { !efforts.contains($0) }.map {
      .replacing(effort: $0, among: efforts)
    }
  }

  /// Returns the efforts that the model has or may have, from least to most.
  private static func efforts(in entry: JSONNode) -> [String] {
    func supports(_ effort: String) -> Bool? {
      entry.member("supports_\(effort)_reasoning_effort")?.bool
    }
    let listed = entry.member("reasoning_effort_levels")?.elements.compactMap(\.string) ?? []
    let known = ModelRequest.efforts.filter(listed.contains)
    guard known.isEmpty else { return known }
    // Few models have these, so an entry that mentions one and omits the other lacks that.
    let highest = ["xhigh", "max"]
    let describesHighest = highest.contains { supports($0) != nil }
    return ModelRequest.efforts.filter {
      supports($0) ?? !(describesHighest && highest.contains($0))
    }
  }
}
