import Agent
import JSON
import LLMProtocols

/// Records an agent's output and assembles it as a client does.
struct RecordingOutput: AgentOutput {
  var data: [[UInt8]] = []
  var progress: [String] = []

  mutating func send(_ data: [UInt8]) async throws { self.data.append(data) }
  mutating func report(progress: String) async throws { self.progress.append(progress) }

  /// Throws unless the stream is the chunks of one response followed by `[DONE]`.
  func choice() throws -> AccumulatedChoice {
    var accumulator = CompletionAccumulator()
    var ids: Set<String> = []
    var roles = 0
    for (index, bytes) in data.enumerated() {
      switch try ChatStreamPayload(parsing: bytes) {
      case .chunk(let chunk):
        try accumulator.add(chunk)
        ids.insert(chunk.id ?? "")
        roles += chunk.choices.count { $0.delta?.member("role") != nil }
      case .done:
        guard index == data.count - 1 else { throw InvalidStream("[DONE] is not the last") }
      case .error(let error): throw InvalidStream(error.message)
      }
    }
    guard ids.count == 1, roles == 1, let choice = accumulator.choices.first,
      accumulator.choices.allSatisfy({ $0.finishReason != nil })
    else {
      throw InvalidStream("\(ids.count) ids, \(roles) roles")
    }
    return choice
  }

  struct InvalidStream: Error {
    let reason: String
    init(_ reason: String) { self.reason = reason }
  }
}

/// An unencrypted store without expiry.
actor MemoryStore: AgentStore {
  nonisolated let maximumValueBytes: Int
  private(set) var values: [String: [UInt8]] = [:]
  private(set) var reads = 0

  init(maximumValueBytes: Int = 1 << 20) { self.maximumValueBytes = maximumValueBytes }

  func read(_ secret: String) -> [UInt8]? {
    reads += 1
    return values[secret]
  }

  func write(_ value: [UInt8], under secret: String, for time: Duration) { values[secret] = value }
}
