import LLMProtocols

/// Retries a model call after the delay that the provider gives in `Retry-After`.
struct RetryingModel<Model: AgentModel>: AgentModel {
  private static var attempts: Int { 5 }

  let model: Model
  /// The deadline for retries. Nil disables them and leaves retrying to the client.
  var deadline: ContinuousClock.Instant?

  func send(_ body: [UInt8]) async throws -> Model.Response {
    for _ in 1..<Self.attempts {
      do {
        return try await model.send(body)
      } catch let error as APIError {
        guard let delay = error.retryAfter, let deadline, .now + delay < deadline else {
          throw error
        }
        try await Task.sleep(for: delay)
      }
    }
    return try await model.send(body)
  }
}
