/// Maps between Anthropic's thinking budget and OpenAI's reasoning effort.
///
/// The thresholds up to `high` are LiteLLM's (`DEFAULT_REASONING_EFFORT_LOW_THINKING_BUDGET` and so
/// on, in `constants.py` of 1.106).
enum ThinkingBudget {
  /// The smallest budget that Anthropic accepts.
  static let minimum = 1024

  static func effort(forTokens tokens: Int) -> String {
    switch tokens {
    case 4096...: "high"
    case 2048...: "medium"
    case minimum...: "low"
    default: "minimal"
    }
  }

  /// Returns nil for `none` and for unknown efforts.
  static func tokens(forEffort effort: String) -> Int? {
    switch effort {
    case "minimal", "low": minimum
    case "medium": 2048
    case "high": 4096
    case "xhigh": 8192
    case "max": 16384
    default: nil
    }
  }
}
