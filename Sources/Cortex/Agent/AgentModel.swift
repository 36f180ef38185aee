package import LLMProtocols

/// The language model behind an agent.
package protocol AgentModel: Sendable {
  associatedtype Response: AgentModelResponse

  /// Sends the body of a streaming chat completions request that includes usage.
  ///
  /// - Throws: `APIError` or `CancellationError`.
  func send(_ body: [UInt8]) async throws -> Response
}

/// The streamed response of an ``AgentModel``.
package protocol AgentModelResponse: Sendable {
  /// Returns the next chunk, or nil at the end of a complete response.
  ///
  /// - Throws: `APIError` if the stream fails, or `CancellationError`.
  mutating func next() async throws -> ChatCompletionChunk?
}

/// Receives an agent's response.
package protocol AgentOutput {
  /// Sends the data of one event: a chunk or `[DONE]`. Suspends to apply backpressure.
  ///
  /// - Throws: If the data cannot be processed or delivered.
  mutating func send(_ data: [UInt8]) async throws

  /// Reports what the agent is doing. This is not part of the response text.
  ///
  /// - Throws: If the message cannot be delivered.
  mutating func report(progress: String) async throws
}

/// An expiring key-value store whose backend need not be trusted. Reading a value requires the
/// secret it was written under, and the stored data does not reveal that secret.
package protocol AgentStore: Sendable {
  /// Larger values are not stored.
  var maximumValueBytes: Int { get }

  /// Returns nil if the value is missing or expired, or the backend is unavailable.
  func read(_ secret: String) async -> [UInt8]?
  func write(_ value: [UInt8], under secret: String, for time: Duration) async
}
