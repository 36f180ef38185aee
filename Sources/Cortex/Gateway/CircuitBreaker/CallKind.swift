/// Groups provider calls with comparable latencies, so that the circuit breaker can spot slow ones.
struct CallKind: Sendable, Hashable {
  /// Longer model and effort names are truncated.
  static let maximumNameBytes = 128

  /// The key under which the latencies are stored.
  let text: String

  /// - Parameters:
  ///   - effort: The reasoning effort, or empty.
  ///   - isStreamed: Whether the latency is the time to first token instead of the total time.
  ///   - runsTools: Whether the latency includes an agent's tool calls and further rounds.
  init(
    model: String, effort: String = "", isStreamed: Bool = false, runsTools: Bool = false
  ) {
    text =
      "\(Self.truncated(model)) \(Self.truncated(effort))\(isStreamed ? " streamed" : "")"
      + (runsTools ? " tools" : "")
  }

  private static func truncated(_ name: String) -> String {
    name.utf8.count <= maximumNameBytes
      ? name : String(decoding: name.utf8.prefix(maximumNameBytes), as: UTF8.self)
  }
}
