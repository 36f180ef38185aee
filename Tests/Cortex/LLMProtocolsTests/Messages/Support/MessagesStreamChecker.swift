import JSON

/// Validates a Messages stream strictly and assembles its message
/// (https://platform.claude.com/docs/en/build-with-claude/streaming).
struct MessagesStreamChecker {
  struct Violation: Error, CustomStringConvertible {
    let description: String
    init(_ description: String) { self.description = description }
  }

  struct Block: Equatable {
    var type: String
    var text = ""
    var id = ""
    var name = ""
  }

  private enum State: Equatable {
    case beforeMessage
    case betweenBlocks
    case inBlock(deltas: Int)
    case afterDelta
    case ended
  }

  private var state = State.beforeMessage
  private(set) var blocks: [Block] = []
  private(set) var stopReason: String?
  private(set) var usage: JSONValue?
  private(set) var error: JSONValue?

  var isComplete: Bool { state == .ended && error == nil }

  /// `name` is the name of the server-sent event.
  mutating func take(name: String, data: [UInt8]) throws {
    let event = try JSONValue(parsing: data)
    guard event["type"]?.string == name else { throw Violation("\(name) has another type inside") }
    guard state != .ended else { throw Violation("\(name) behind the end") }
    switch name {
    case "ping": try keys(event, ["type"])
    case "error":
      try keys(event, ["type", "error"])
      try keys(event["error"], ["type", "message"])
      error = event["error"]
      state = .ended
    case "message_start": try startMessage(event)
    case "content_block_start": try startBlock(event)
    case "content_block_delta": try addDelta(event)
    case "content_block_stop": try stopBlock(event)
    case "message_delta": try endMessage(event)
    case "message_stop":
      try keys(event, ["type"])
      guard state == .afterDelta else { throw Violation("message_stop in \(state)") }
      state = .ended
    default: throw Violation("unknown event \(name)")
    }
  }

  private mutating func startMessage(_ event: JSONValue) throws {
    guard state == .beforeMessage else { throw Violation("message_start in \(state)") }
    try keys(event, ["type", "message"])
    let message = event["message"]
    try keys(
      message,
      ["id", "type", "role", "model", "content", "stop_reason", "stop_sequence", "usage"])
    guard message?["content"] == [], message?["stop_reason"] == .null,
      message?["role"] == "assistant", message?["type"] == "message",
      message?["id"]?.string?.isEmpty == false, message?["model"]?.string?.isEmpty == false
    else { throw Violation("message_start has a message that is not empty") }
    try check(usage: message?["usage"])
    state = .betweenBlocks
  }

  private mutating func startBlock(_ event: JSONValue) throws {
    guard state == .betweenBlocks else { throw Violation("content_block_start in \(state)") }
    try keys(event, ["type", "index", "content_block"])
    guard event["index"]?.integer == blocks.count else {
      throw Violation("block \(blocks.count) has another index")
    }
    guard let block = event["content_block"], let type = block["type"]?.string else {
      throw Violation("a block without a type")
    }
    switch type {
    case "text": guard block == ["type": "text", "text": ""] else { throw Violation("text") }
    case "thinking":
      guard block == ["type": "thinking", "thinking": "", "signature": ""] else {
        throw Violation("thinking")
      }
    case "redacted_thinking": try keys(block, ["type", "data"])
    case "tool_use":
      try keys(block, ["type", "id", "name", "input"])
      guard block["input"] == [:], block["id"]?.string?.isEmpty == false,
        block["name"]?.string?.isEmpty == false
      else { throw Violation("a call without id or name, or with input") }
    default: throw Violation("a block of type \(type)")
    }
    blocks.append(
      Block(type: type, id: block["id"]?.string ?? "", name: block["name"]?.string ?? ""))
    // A redacted block has its content in its start.
    state = .inBlock(deltas: type == "redacted_thinking" ? 1 : 0)
  }

  private mutating func addDelta(_ event: JSONValue) throws {
    guard case .inBlock(let deltas) = state else { throw Violation("delta in \(state)") }
    try keys(event, ["type", "index", "delta"])
    guard event["index"]?.integer == blocks.count - 1 else {
      throw Violation("a delta for a block that is not open")
    }
    let (deltaType, member) =
      switch blocks[blocks.count - 1].type {
      case "text": ("text_delta", "text")
      case "thinking": ("thinking_delta", "thinking")
      default: ("input_json_delta", "partial_json")
      }
    try keys(event["delta"], ["type", member])
    guard event["delta"]?["type"]?.string == deltaType,
      let fragment = event["delta"]?[member]?.string, !fragment.isEmpty
    else { throw Violation("a delta of another type, or an empty one") }
    blocks[blocks.count - 1].text += fragment
    if member == "partial_json", blocks[blocks.count - 1].text.allSatisfy(\.isWhitespace) {
      throw Violation("arguments that a client cannot parse so far")
    }
    state = .inBlock(deltas: deltas + 1)
  }

  private mutating func stopBlock(_ event: JSONValue) throws {
    guard case .inBlock(let deltas) = state, deltas > 0 else {
      throw Violation("content_block_stop in \(state)")
    }
    try keys(event, ["type", "index"])
    guard event["index"]?.integer == blocks.count - 1 else {
      throw Violation("another block stops")
    }
    state = .betweenBlocks
  }

  private mutating func endMessage(_ event: JSONValue) throws {
    guard state == .betweenBlocks else { throw Violation("message_delta in \(state)") }
    try keys(event, ["type", "delta", "usage"])
    let delta = event["delta"]
    stopReason = delta?["stop_reason"]?.string
    let known = ["end_turn", "max_tokens", "stop_sequence", "tool_use", "refusal"]
    guard let stopReason, known.contains(stopReason) else { throw Violation("no stop reason") }
    let details: Set = stopReason == "refusal" ? ["stop_details"] : []
    try keys(delta, Set(["stop_reason", "stop_sequence"]).union(details))
    guard (delta?["stop_sequence"]?.string != nil) == (stopReason == "stop_sequence") else {
      throw Violation("a stop sequence that does not fit")
    }
    try check(usage: event["usage"])
    usage = event["usage"]
    state = .afterDelta
  }

  private func check(usage: JSONValue?) throws {
    for name in [
      "input_tokens", "output_tokens", "cache_read_input_tokens", "cache_creation_input_tokens",
    ] {
      guard let count = usage?[name]?.integer, count >= 0 else {
        throw Violation("usage without \(name)")
      }
    }
  }

  private func keys(_ value: JSONValue?, _ expected: Set<String>) throws {
    let keys = Set((value?.object?.members ?? []).map(\.key))
    guard keys == expected else { throw Violation("\(keys.sorted()) for \(expected.sorted())") }
  }
}
