package import LLMProtocols
import Synchronization

/// The token usage of all of an agent's rounds so far. It can be read from any task.
package final class TokenCounter: Sendable {
  private let sum = Mutex(UsageMeter.Reading(usage: TokenUsage(), isEstimate: false))

  package init() {}

  package var reading: UsageMeter.Reading { sum.withLock { $0 } }

  /// Starts a round. If it is cancelled before the model responds, the prompt is still counted,
  /// because the provider may have processed it.
  func begin<Response>(
    promptTokens: Int, _ ask: () async throws -> Response
  ) async throws -> Response {
    do {
      return try await ask()
    } catch let error as CancellationError {
      add(UsageMeter().reading(promptTokens: promptTokens))
      throw error
    }
  }

  func add(_ round: UsageMeter.Reading) {
    sum.withLock { sum in
      sum = UsageMeter.Reading(
        usage: sum.usage + round.usage, isEstimate: sum.isEstimate || round.isEstimate)
    }
  }
}
