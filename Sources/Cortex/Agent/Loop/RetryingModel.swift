import LLMProtocols

/// A model that is asked again when it has no time now and says when it will.
struct RetryingModel<Model: AgentModel>: AgentModel {
  private static var attempts: Int { 5 }

  let model: Model
  /// Until when there may be another attempt; nil: there is only one, and the client makes others.
  var deadline: ContinuousClock.Instant?

  init(_ model: Model) { self.model = model }

  func ask(_ body: [UInt8]) async throws -> Model.Response {
    for _ in 1..<Self.attempts {
      do {
        return try await model.ask(body)
      } catch let error as APIError {
        guard let pause = error.retryAfter, let deadline, .now + pause < deadline else {
          throw error
        }
        try await Task.sleep(for: pause)
      }
    }
    return try await model.ask(body)
  }
}
