package import LLMProtocols

/// The model that thinks for an agent.
package protocol AgentModel: Sendable {
  associatedtype Response: AgentModelAnswer

  /// - Parameter body: of a request for chat completions that streams and asks for its usage.
  /// - Throws: `APIError`, `CancellationError`.
  func ask(_ body: [UInt8]) async throws -> Response
}

package protocol AgentModelAnswer: Sendable {
  /// The next chunk; nil at the end of an answer that is whole.
  ///
  /// - Throws: `APIError` if the rest does not come; `CancellationError`.
  mutating func next() async throws -> ChatCompletionChunk?
}

/// Who gets the answer of an agent.
package protocol AgentAudience {
  /// The data of an event: a chunk, or `[DONE]`. Returns when there is room for more.
  mutating func send(_ data: [UInt8]) async throws

  /// What the agent is doing, for people who wait. Never a part of the answer.
  mutating func tell(progress: String) async throws
}

/// Keeps things for some time, in a place that others may read: the secret under which something was
/// written is needed to read it, and cannot be found out from what is kept.
package protocol AgentStore: Sendable {
  /// In bytes; larger values are not kept.
  var largest: Int { get }

  /// Nil if there is nothing, or nothing any more, or the place cannot be reached.
  func read(_ secret: String) async -> [UInt8]?
  func write(_ value: [UInt8], under secret: String, for time: Duration) async
}
