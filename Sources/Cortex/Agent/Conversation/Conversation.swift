import JSON
import LLMProtocols

/// What the model is told: the client's messages, and behind them what has happened since.
struct Conversation: Sendable {
  /// The client's, with the hidden parts of earlier turns put back.
  private(set) var messages: [AgentMessage]
  /// Where the present turn begins.
  private(set) var turnStart: Int
  /// See ``ExternalText``: those that texts in it are marked with.
  private(set) var marks: Set<String>

  init(_ messages: [AgentMessage], marks: Set<String> = []) {
    self.messages = messages
    self.marks = marks
    turnStart = messages.count
  }

  /// What the client does not know of.
  var turn: ArraySlice<AgentMessage> { messages[turnStart...] }

  var tokens: Int { messages.reduce(0) { $0 + $1.tokens } }

  mutating func append(_ message: AgentMessage) { messages.append(message) }

  mutating func note(mark: String) { marks.insert(mark) }

  /// Forgets the pictures of all messages but the last few that have some: each costs as much as a page
  /// of text, round after round.
  mutating func forgetPictures(but kept: Int) {
    let places = messages.indices.filter { messages[$0].hasPictures }
    for place in places.dropLast(kept) { messages[place].forgetPictures() }
  }

  /// - Returns: false if there is none.
  mutating func refusePictures() -> Bool {
    let places = messages.indices.filter { messages[$0].hasPictures }
    for place in places {
      messages[place].forgetPictures(saying: "(The model cannot take this picture.)")
    }
    return !places.isEmpty
  }

  /// Puts other messages in the place of several, all before the turn or all in it.
  mutating func replace(_ range: Range<Int>, with others: [AgentMessage]) {
    messages.replaceSubrange(range, with: others)
    if range.upperBound <= turnStart { turnStart += others.count - range.count }
  }
}
