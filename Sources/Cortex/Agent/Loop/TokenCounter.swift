package import LLMProtocols
import Synchronization

/// Sums the token usage of all model calls (rounds) of one agent response. Any task can read it.
package final class TokenCounter: Sendable {
  private let sum = Mutex(UsageMeter.Reading(usage: TokenUsage(), isEstimate: false))

  package init() {}

  package var reading: UsageMeter.Reading { sum.withLock { $0 } }

  /// Calls the model, passes each chunk to `forward`, and returns the assembled response.
  ///
  /// The tokens of a cancelled or broken call count, because the provider may have processed it.
  /// Those of a rejected call do not.
  func call(
    _ model: some AgentModel, _ body: [UInt8], promptTokens: Int,
    forward: (ChatCompletionChunk) async throws -> Void
  ) async throws -> AccumulatedChoice {
    var meter = UsageMeter()
    var accumulator = CompletionAccumulator()
    var hasResponse = false
    do {
      var response = try await model.send(body)
      hasResponse = true
      while let chunk = try await response.next() {
        meter.observe(chunk)
        do { try accumulator.add(chunk) } catch {
          throw APIError.badGateway("Invalid provider response: \(error).")
        }
        try await forward(chunk)
      }
    } catch {
      let reading = meter.reading(promptTokens: promptTokens)
      let isPromptTooLong =
        (error as? APIError)?.error.isContextOverflow == true && reading.usage.output == 0
      if error is CancellationError || hasResponse && !isPromptTooLong { add(reading) }
      throw error
    }
    add(meter.reading(promptTokens: promptTokens))
    guard let choice = accumulator.choices.first(where: { $0.index == 0 }) else {
      throw APIError.badGateway("The provider's response is empty.")
    }
    return choice
  }

  private func add(_ round: UsageMeter.Reading) {
    sum.withLock { sum in
      sum = UsageMeter.Reading(
        usage: sum.usage + round.usage, isEstimate: sum.isEstimate || round.isEstimate)
    }
  }
}
