import JSON
import LLMProtocols

/// What the model is told: the client's messages, and behind them what has happened since.
struct Conversation: Sendable {
  /// The client's, with the hidden parts of earlier turns put back.
  private(set) var messages: [AgentMessage]
  /// Where the present turn begins.
  private(set) var turnStart: Int
  /// See ``UntrustedText``: those that texts in it are marked with.
  private(set) var delimiters: Set<String>

  init(_ messages: [AgentMessage], delimiters: Set<String> = []) {
    self.messages = messages
    self.delimiters = delimiters
    turnStart = messages.count
  }

  /// What the client does not know of.
  var turn: ArraySlice<AgentMessage> { messages[turnStart...] }

  var tokens: Int { messages.reduce(0) { $0 + $1.tokens } }

  mutating func append(_ message: AgentMessage) { messages.append(message) }

  mutating func note(delimiter: String) { delimiters.insert(delimiter) }

  /// Forgets the pictures of all messages but the last few that have some: each costs as much as a page
  /// of text, round after round.
  mutating func dropImages(keepingLast kept: Int) {
    let indices = messages.indices.filter { messages[$0].hasImages }
    for key in indices.dropLast(kept) { messages[key].dropImages() }
  }

  /// - Returns: false if there is none.
  mutating func dropRejectedImages() -> Bool {
    let indices = messages.indices.filter { messages[$0].hasImages }
    for key in indices {
      messages[key].dropImages(placeholder: "(The model cannot take this picture.)")
    }
    return !indices.isEmpty
  }

  /// Puts other messages in the place of several, all before the turn or all in it.
  mutating func replace(_ range: Range<Int>, with others: [AgentMessage]) {
    messages.replaceSubrange(range, with: others)
    if range.upperBound <= turnStart { turnStart += others.count - range.count }
  }
}
