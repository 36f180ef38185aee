import JSON

/// Assembles the chunks of a chat completions stream into the equivalent non-streaming response.
package struct CompletionAccumulator: Sendable {
  /// Bounds the accumulator's memory.
  struct Limits: Sendable {
    /// The total size of all chunks.
    var bytes = 16 << 20
    var choices = 128
    /// The number of tool calls per choice, and the upper bound of the indices in other lists.
    var toolCalls = 128
    /// The number of distinct members per object.
    var members = 256
  }

  private var id: String?
  private var model: String?
  /// Seconds since 1970.
  private var created: Int?
  private var serviceTier: String?
  private var systemFingerprint: String?
  /// The provider's `usage` object, unchanged.
  private var rawUsage: [UInt8]?
  /// The choices in index order.
  package private(set) var choices: [AccumulatedChoice] = []

  var limits = Limits()
  private var bytes = 0

  package init() {}

  package mutating func add(_ chunk: ChatCompletionChunk) throws(AccumulationError) {
    bytes += chunk.root.rawBytes.count
    guard bytes <= limits.bytes else { throw .tooLong(limit: limits.bytes) }
    id = id ?? chunk.id.flatMap { $0.isEmpty ? nil : $0 }
    model = model ?? chunk.model.flatMap { $0.isEmpty ? nil : $0 }
    created = created ?? chunk.created
    serviceTier = chunk.serviceTier ?? serviceTier
    systemFingerprint = chunk.systemFingerprint ?? systemFingerprint
    if chunk.usage != nil { rawUsage = chunk.root.member("usage").map { Array($0.rawBytes) } }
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

  /// The completion as a response body. An unfinished choice has a null `finish_reason`.
  package var encoded: [UInt8] {
    // Most of each chunk is overhead that is not repeated here.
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

/// A stream exceeded a limit of ``CompletionAccumulator``.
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
