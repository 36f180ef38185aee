/// Calls whose latencies can be compared.
struct CallKind: Sendable, Hashable {
  /// The longest names of models and efforts, in bytes; the rest is cut off.
  static let maximumNameBytes = 128

  /// As one text.
  let text: String

  /// - Parameters:
  ///   - effort: the reasoning effort; empty if the request has none.
  ///   - isStreamed: whether the latency is the time to the first part, not to the whole.
  ///   - runsTools: whether the time of tools, and of further rounds, is part of the latency.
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
