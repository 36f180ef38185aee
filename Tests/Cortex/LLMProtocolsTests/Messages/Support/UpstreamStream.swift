import JSON
import LLMProtocols
import TestSupport

/// A random chat completions stream and its expected content.
struct UpstreamStream {
  enum Ending: CaseIterable {
    case usageChunk, usageWithReason, noUsage, noDone, noReason, contentBehindReason
    case cut, error
  }

  private(set) var chunks: [String] = []
  /// The blocks in the order in which they began.
  private(set) var blocks: [MessagesStreamChecker.Block] = []
  private(set) var stopReason = "end_turn"
  private(set) var usage: TokenUsage?
  let ending: Ending

  private var random: SeededRandom
  /// The block of each call.
  private var calls: [Int: Int] = [:]
  private var hasRefusal = false
  /// The member of the delta that had the last text.
  private var lastMember = ""
  private let repeatsNames: Bool

  init(seed: UInt64) {
    random = SeededRandom(seed: seed)
    ending = Ending.allCases[Int(seed % UInt64(Ending.allCases.count))]
    repeatsNames = Bool.random(using: &random)
    begin()
    for _ in 0..<Int.random(in: 0...3, using: &random) {
      switch Int.random(in: 0..<6, using: &random) {
      case 0: addText("reasoning_content", type: "thinking")
      case 1, 2: addText("content", type: "text")
      case 3: addText("refusal", type: "text")
      default: addCalls()
      }
    }
    end()
  }

  /// The bytes of the stream, with comments between its events.
  func bytes() -> [UInt8] {
    var output: [UInt8] = []
    for (index, chunk) in chunks.enumerated() {
      if index.isMultiple(of: 5) {
        output += ServerSentEventEncoder.encode(comment: "keep-alive")
      }
      ServerSentEventEncoder.append(ServerSentEvent(data: chunk), to: &output)
    }
    return output
  }

  private mutating func begin() {
    if Bool.random(using: &random) {
      chunks.append(#"{"id":"","model":"","choices":[],"prompt_filter_results":[{"x":1}]}"#)
    }
    add(delta: #"{"role":"assistant","content":""}"#)
  }

  private mutating func addText(_ member: String, type: String) {
    for _ in 0..<Int.random(in: 1...4, using: &random) {
      if Int.random(in: 0..<4, using: &random) == 0 { addNoise() }
      let fragment = Self.fragments.randomElement(using: &random) ?? ""
      add(delta: #"{"\#(member)":\#(Self.quoted(fragment))}"#)
      add(fragment, type: type, member: member)
    }
  }

  private mutating func add(_ fragment: String, type: String, member: String = "content") {
    guard !fragment.isEmpty else { return }
    if blocks.last?.type != type || member != lastMember { blocks.append(.init(type: type)) }
    lastMember = member
    if member == "refusal" { hasRefusal = true }
    blocks[blocks.count - 1].text += fragment
  }

  /// Adds sequential or interleaved tool calls, with text between them.
  private mutating func addCalls() {
    let first = calls.count
    var queues: [(call: Int, fragments: [String])] = []
    for offset in 0..<Int.random(in: 1...3, using: &random) {
      queues.append((first + offset, fragmentsOfArguments()))
    }
    let isInterleaved = Bool.random(using: &random)
    var begun: Set<Int> = []
    while !queues.isEmpty {
      let position = isInterleaved ? Int.random(in: 0..<queues.count, using: &random) : 0
      let call = queues[position].call
      let fragment = queues[position].fragments.removeFirst()
      add(fragment, to: call, isFirst: begun.insert(call).inserted)
      if queues[position].fragments.isEmpty { queues.remove(at: position) }
      if Int.random(in: 0..<6, using: &random) == 0 { addNoise() }
      if isInterleaved, Int.random(in: 0..<8, using: &random) == 0 {
        add(delta: #"{"content":"and"}"#)
        add("and", type: "text")
      }
    }
  }

  private mutating func add(_ fragment: String, to call: Int, isFirst: Bool) {
    if isFirst {
      calls[call] = blocks.count
      blocks.append(.init(type: "tool_use", id: "call_\(call)", name: "tool_\(call)"))
    }
    blocks[calls[call] ?? 0].text += fragment
    let identity = #""id":"call_\#(call)","type":"function","#
    let name = #""name":"tool_\#(call)","#
    let named = isFirst || repeatsNames
    add(
      delta: #"{"tool_calls":[{"index":\#(call),\#(named ? identity : "")"function":{"#
        + #"\#(named ? name : "")"arguments":\#(Self.quoted(fragment))}}]}"#)
  }

  private mutating func fragmentsOfArguments() -> [String] {
    let object =
      [
        "", "{}", #"{"city":"Oslo"}"#, #"{"a":{"b":["}",{"c":"\"{"}]},"d":"\\"}"#,
        #" { "é😀" : "\u00e9\n" } "#, #"{"n":-1.5e3,"t":true}"#,
      ].randomElement(using: &random) ?? ""
    var fragments = [""]
    for character in object {
      if Int.random(in: 0..<3, using: &random) == 0 { fragments.append("") }
      fragments[fragments.count - 1].append(character)
    }
    return fragments
  }

  /// Adds a chunk without content.
  private mutating func addNoise() {
    let noise =
      [
        "{}", #"{"content":""}"#, #"{"content":null,"refusal":null,"tool_calls":null}"#,
        #"{"role":"assistant"}"#, #"{"tool_calls":[]}"#, #"{"function_call":null}"#,
      ].randomElement(using: &random) ?? "{}"
    add(delta: noise)
    if Int.random(in: 0..<4, using: &random) == 0 {
      chunks.append(#"{"id":"c","choices":[{"index":1,"delta":{"content":"other answer"}}]}"#)
      chunks.append(#"{"id":"c","choices":[{"index":0}]}"#)
    }
  }

  private mutating func end() {
    let finish = ["stop", "length", "content_filter"].randomElement(using: &random) ?? "stop"
    stopReason =
      switch finish {
      case "length": "max_tokens"
      case "content_filter": "refusal"
      default: calls.isEmpty ? (hasRefusal ? "refusal" : "end_turn") : "tool_use"
      }
    let reason = finish == "stop" && !calls.isEmpty ? "tool_calls" : finish
    let counted = #"{"prompt_tokens":9,"completion_tokens":4,"total_tokens":13}"#
    switch ending {
    case .usageChunk: add(finish: reason)
    case .usageWithReason: add(finish: reason, extra: #","usage":\#(counted)"#)
    case .noUsage, .noDone: add(finish: reason)
    case .contentBehindReason:
      add(finish: reason)
      add(delta: #"{"content":"late"}"#)
      add("late", type: "text")
    case .noReason: stopReason = calls.isEmpty ? (hasRefusal ? "refusal" : "end_turn") : "tool_use"
    case .cut: return
    case .error:
      chunks.append(#"{"error":{"message":"Overloaded","type":"overloaded","code":null}}"#)
      return
    }
    if ending == .usageChunk || ending == .noDone {
      chunks.append(#"{"id":"c","model":"m","choices":[],"usage":\#(counted)}"#)
    }
    if [.usageChunk, .noDone, .usageWithReason].contains(ending) {
      usage = TokenUsage(input: 9, output: 4)
    }
    if ending != .noDone { chunks.append("[DONE]") }
  }

  private mutating func add(delta: String) {
    chunks.append(
      #"{"id":"c","model":"m","created":1,"choices":[{"index":0,"delta":\#(delta),"#
        + #""logprobs":null,"finish_reason":null}],"usage":null}"#)
  }

  private mutating func add(finish: String, extra: String = "") {
    chunks.append(
      #"{"id":"c","model":"m","created":1,"choices":[{"index":0,"delta":{},"#
        + #""finish_reason":"\#(finish)"}]\#(extra)}"#)
  }

  private static let fragments = ["Hello", " ", "", "\n\n", "\"quoted\" \\", "é😀", "{\"a\":1}"]

  private static func quoted(_ text: String) -> String {
    var writer = JSONWriter()
    writer.string(text)
    return writer.string
  }
}
