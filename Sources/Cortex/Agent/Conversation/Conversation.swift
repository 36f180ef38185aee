import JSON
import LLMProtocols

/// The model's input: the client's messages, followed by those that the agent has added while
/// producing the current response (the turn).
struct Conversation: Sendable {
  /// The texts of the client's system and developer messages, wherever they stood. Many chat
  /// templates accept only one system message, and only in the first position.
  let instructions: [String]
  /// All other messages, including those of earlier turns that only the server has stored.
  private(set) var messages: [AgentMessage]
  /// The index of the current turn's first message.
  private(set) var turnStart: Int
  /// The random codes that mark untrusted text in the messages.
  private(set) var delimiters: Set<String>

  init(_ messages: [AgentMessage], delimiters: Set<String> = []) {
    let roles = ["system", "developer"]
    instructions = messages.filter { roles.contains($0.role) }.map(\.text)
    self.messages = messages.filter { !roles.contains($0.role) }
    self.delimiters = delimiters
    turnStart = self.messages.count
  }

  /// The messages of the current turn, which the client has not seen.
  var turn: ArraySlice<AgentMessage> { messages[turnStart...] }

  var tokens: Int {
    messages.reduce(0) { $0 + $1.tokens }
      + TokenEstimate.tokens(utf8Bytes: instructions.reduce(0) { $0 + $1.utf8.count })
  }

  mutating func append(_ message: AgentMessage) { messages.append(message) }

  /// Inserts rounds that the client has never seen after the user's last message.
  mutating func insertAfterQuestion(_ rounds: SuspendedTurn) {
    let index = messages[..<turnStart].lastIndex { $0.role == "user" && !$0.isHidden } ?? -1
    let hidden = rounds.messages.map { message in
      var message = message
      message.isHidden = true
      return message
    }
    replace(index + 1..<index + 1, with: hidden)
    delimiters.formUnion(rounds.delimiters)
  }

  mutating func note(delimiter: String) { delimiters.insert(delimiter) }

  /// Drops all but the most recent image messages. Each image costs as much as a page of text in
  /// every model call.
  mutating func dropImages(keepingLast kept: Int) {
    let indices = messages.indices.filter { messages[$0].hasImages }
    for index in indices.dropLast(kept) { messages[index].dropImages() }
  }

  /// Drops all images after the model rejected them. Returns false if there were none.
  mutating func dropRejectedImages() -> Bool {
    let indices = messages.indices.filter { messages[$0].hasImages }
    for index in indices {
      messages[index].dropImages(placeholder: "(The model does not accept this image.)")
    }
    return !indices.isEmpty
  }

  /// Replaces messages. The new ones belong to the current turn if any of the old ones did.
  mutating func replace(_ range: Range<Int>, with others: [AgentMessage]) {
    messages.replaceSubrange(range, with: others)
    if range.upperBound <= turnStart {
      turnStart += others.count - range.count
    } else {
      turnStart = min(turnStart, range.lowerBound)
    }
  }
}
