package import LLMProtocols
import Synchronization

/// What an agent has spent so far, in all its rounds. May be read at any time, from any task.
package final class SpentTokens: Sendable {
  private let sum = Mutex(UsageMeter.Reading(usage: TokenUsage(), isEstimate: false))

  package init() {}

  package var reading: UsageMeter.Reading { sum.withLock { $0 } }

  /// Begins a round. Who leaves before the model has begun to answer does not go free: it may have read
  /// all of the prompt.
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
