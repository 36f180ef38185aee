package import LLMProtocols
import Synchronization

/// Sums the token usage of all model calls (rounds) of one agent response. Any task can read it.
package final class TokenCounter: Sendable {
  private let sum = Mutex(UsageMeter.Reading(usage: TokenUsage(), isEstimate: false))

  package init() {}

  /// It counts as an estimate if the latest round is one, because each round is charged by itself.
  package var reading: UsageMeter.Reading { sum.withLock { $0 } }

  /// Calls the model, passes each chunk to `forward`, and returns the assembled response.
  ///
  /// The tokens of a cancelled call count, because the provider may have processed it. Those of a
  /// failed call count only if it has served something.
  func call(
    _ model: some AgentModel, _ body: [UInt8], promptTokens: Int,
    forward: (ChatCompletionChunk) async throws -> Void
  ) async throws -> AccumulatedChoice {
    var meter = UsageMeter()
    var accumulator = CompletionAccumulator()
    do {
      var response = try await model.send(body)
      while let chunk = try await response.next() {
        meter.observe(chunk)
        do { try accumulator.add(chunk) } catch {
          throw APIError.badGateway("Invalid provider response: \(error).")
        }
        // After the client has left, the response is read on for its usage.
        do { try await forward(chunk) } catch  where Task.isCancelled {}
      }
    } catch {
      let reading = meter.reading(promptTokens: promptTokens)
      if reading.isServed || !(error is APIError) { add(reading) }
      throw error
    }
    let reading = meter.reading(promptTokens: promptTokens)
    if reading.isServed { add(reading) }
    try Task.checkCancellation()
    guard let choice = accumulator.choices.first(where: { $0.index == 0 }) else {
      throw APIError.badGateway("The provider's response is empty.")
    }
    return choice
  }

  private func add(_ round: UsageMeter.Reading) {
    sum.withLock { sum in
      sum = UsageMeter.Reading(
        usage: sum.usage + round.usage, isEstimate: round.isEstimate)
    }
  }
}
