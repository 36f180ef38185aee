import LLMProtocols

/// The prices of one million tokens of each kind.
struct Rates: Sendable, Hashable {
  /// The raw values are the fields of the prices file.
  enum Kind: String, CaseIterable, Sendable {
    case input, output, reasoning
    case cachedInput = "cached_input"
    case cacheWrite = "cache_write"
    case oneHourCacheWrite = "cache_write_1h"
    case audioInput = "audio_input"
    case audioOutput = "audio_output"

    /// The kind whose price applies if this one has none.
    var fallback: Kind? {
      switch self {
      case .input, .output: nil
      case .cachedInput, .cacheWrite, .audioInput: .input
      case .oneHourCacheWrite: .cacheWrite
      case .reasoning, .audioOutput: .output
      }
    }
  }

  private static let million: Int128 = 1_000_000

  let prices: [Kind: Money]

  private subscript(kind: Kind) -> Money {
    prices[kind] ?? kind.fallback.map { self[$0] } ?? .zero
  }

  /// Returns the cost, rounded up to a billionth, and at most what a store charges for one request.
  ///
  /// Each token is priced once, even if the provider's details add up to more than its counts.
  func cost(of usage: TokenUsage) -> Money {
    // Some servers report only a total.
    let input = max(usage.input, usage.total - usage.output)
    let oneHour = min(usage.oneHourCacheWrite, usage.cacheWrite)
    let inputParts: [(Kind, Int)] = [
      (.cachedInput, usage.cachedInput), (.oneHourCacheWrite, oneHour),
      (.cacheWrite, usage.cacheWrite - oneHour), (.audioInput, usage.audioInput), (.input, input),
    ]
    let outputParts: [(Kind, Int)] = [
      (.reasoning, usage.reasoning), (.audioOutput, usage.audioOutput), (.output, usage.output),
    ]
    let sum = price(input, inputParts) + price(usage.output, outputParts)
    return Money(billionths: Tokens.clamped(Int(clamping: (sum + Self.million - 1) / Self.million)))
  }

  /// Distributes `tokens` over the parts in order. Counts are below 2^63 and prices below 2^50, so
  /// the result cannot overflow.
  private func price(_ tokens: Int, _ parts: [(Kind, Int)]) -> Int128 {
    var rest = tokens
    var sum: Int128 = 0
    for (kind, reported) in parts where reported != 0 {
      let count = min(reported, rest)
      rest -= count
      sum += Int128(count) * Int128(self[kind].billionths)
    }
    return sum
  }
}
