package import LLMProtocols
import Synchronization

/// Sums the token usage of all model calls (rounds) of one agent response. Any task can read it.
package final class TokenCounter: Sendable {
  private let sum = Mutex(UsageMeter.Reading(usage: TokenUsage(), isEstimate: false))

  package init() {}

  package var reading: UsageMeter.Reading { sum.withLock { $0 } }

  /// Starts a round. If it is cancelled before the model responds, the prompt is still counted,
  /// because the provider may have processed it.
  func begin<Response>(
    promptTokens: Int, _ sendRequest: () async throws -> Response
  ) async throws -> Response {
    do {
      return try await sendRequest()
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
