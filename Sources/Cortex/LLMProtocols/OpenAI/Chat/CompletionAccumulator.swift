import JSON

/// Puts the chunks of a stream together to the completion that the same request would have had
/// without streaming.
package struct CompletionAccumulator: Sendable {
  /// What a stream may add up to.
  package struct Limits: Sendable {
    /// All chunks together.
    package var bytes: Int
    package var choices: Int
    /// In one choice; indices must be below it.
    package var toolCalls: Int
    /// Different members of one object.
    package var members: Int

    package init(
      bytes: Int = 16 << 20, choices: Int = 128, toolCalls: Int = 128, members: Int = 256
    ) {
      self.bytes = bytes
      self.choices = choices
      self.toolCalls = toolCalls
      self.members = members
    }
  }

  package private(set) var id: String?
  package private(set) var model: String?
  /// Seconds since 1970.
  package private(set) var created: Int?
  package private(set) var serviceTier: String?
  package private(set) var systemFingerprint: String?
  package private(set) var usage: TokenUsage?
  /// The object under `usage` as the provider sent it.
  private var rawUsage: [UInt8]?
  /// By index, rising.
  package private(set) var choices: [AccumulatedChoice] = []

  private let limits: Limits
  private var bytes = 0

  package init(limits: Limits = Limits()) { self.limits = limits }

  /// Whether all choices that have begun have also ended.
  package var isFinished: Bool {
    !choices.isEmpty && choices.allSatisfy { $0.finishReason != nil }
  }

  package mutating func add(_ chunk: ChatCompletionChunk) throws(AccumulationError) {
    bytes += chunk.root.rawBytes.count
    guard bytes <= limits.bytes else { throw .tooLong(limit: limits.bytes) }
    id = id ?? chunk.id.flatMap { $0.isEmpty ? nil : $0 }
    model = model ?? chunk.model.flatMap { $0.isEmpty ? nil : $0 }
    created = created ?? chunk.created
    serviceTier = chunk.serviceTier ?? serviceTier
    systemFingerprint = chunk.systemFingerprint ?? systemFingerprint
    if let usage = chunk.usage {
      self.usage = usage
      rawUsage = chunk.root.member("usage").map { Array($0.rawBytes) }
    }
    for choice in chunk.choices { try add(choice) }
  }

  private mutating func add(_ choice: ChatCompletionChunk.Choice) throws(AccumulationError) {
    let position = choices.firstIndex { $0.index >= choice.index } ?? choices.endIndex
    if position == choices.endIndex || choices[position].index != choice.index {
      guard choices.count < limits.choices else {
        throw .tooManyChoices(limit: limits.choices)
      }
      choices.insert(AccumulatedChoice(index: choice.index), at: position)
    }
    try choices[position].add(choice, limits: limits)
  }

  /// The completion as a body.
  ///
  /// A choice that was cut off has a `finish_reason` of null.
  package var encoded: [UInt8] {
    // Most of a chunk is its envelope.
    var writer = JSONWriter(reserving: bytes / 8)
    writer.object { completion in
      completion.field("id", id ?? "")
      completion.field("object", "chat.completion")
      completion.field("created", created ?? 0)
      completion.field("model", model ?? "")
      completion.array("choices") { list in
        for choice in choices { choice.write(to: &list) }
      }
      if let rawUsage {
        completion.key("usage")
        completion.raw(rawUsage)
      }
      if let serviceTier { completion.field("service_tier", serviceTier) }
      if let systemFingerprint { completion.field("system_fingerprint", systemFingerprint) }
    }
    return writer.bytes
  }
}

/// Why chunks were not put together.
package enum AccumulationError: Error, Hashable, CustomStringConvertible {
  case tooLong(limit: Int)
  case tooManyChoices(limit: Int)
  case tooManyToolCalls(limit: Int)
  case tooManyMembers(limit: Int)

  package var description: String {
    switch self {
    case .tooLong(let limit): "the chunks of the stream add up to more than \(limit) bytes"
    case .tooManyChoices(let limit): "the stream has more than \(limit) choices"
    case .tooManyToolCalls(let limit): "the stream has more than \(limit) tool calls"
    case .tooManyMembers(let limit): "an object of the stream has more than \(limit) members"
    }
  }
}
