import Core
import Crypto
import LLMProtocols

/// All that a model call which can reach the web may see: the user's own messages, each followed by the calls and
/// results of such model calls.
///
/// Clients never get those rounds, so they are stored under the user's messages that led to them. Nothing else has
/// influenced them, and they can therefore join any conversation of the same owner that begins with those messages.
struct WebHistory: Sendable {
  /// What a model says when it has read enough. It also stands for each earlier answer.
  static let finalWord = "Done."
  /// The number of store lookups per request.
  private static let maximumRestoredTurns = 16
  /// The size to which results are truncated, except those of the latest turn that has any.
  private static let maximumOlderResultBytes = 2000

  private let messages: [AgentMessage]
  /// The key for the rounds after each message.
  private let keys: [String]
  private let store: (any AgentStore)?
  /// The stored rounds, by the index of the message that they follow.
  private var turns: [Int: SuspendedTurn] = [:]

  /// - Parameter owner: The caller's identity.
  init(_ userMessages: UserMessages, of owner: String, store: (any AgentStore)?) {
    messages = userMessages.messages.map { AgentMessage($0) }
    self.store = store
    var hash = SHA256()
    keys = messages.map { message in
      hash.update(data: message.bytes)
      return "rounds:\(Array(hash.finalize()).hexString):\(owner)"
    }
  }

  /// The user's messages and the restored rounds, as a model's input.
  var conversation: Conversation {
    let finalWord = AgentMessage(role: "assistant", text: Self.finalWord)
    let all = messages.indices.flatMap {
      [messages[$0]] + (turns[$0]?.messages ?? []) + [finalWord]
    }
    return Conversation(all.dropLast(), delimiters: rounds.delimiters)
  }

  /// The restored rounds alone, oldest first.
  var rounds: SuspendedTurn {
    let ordered = turns.sorted { $0.key < $1.key }.map(\.value)
    return SuspendedTurn(
      messages: ordered.flatMap(\.messages), delimiters: Set(ordered.flatMap(\.delimiters)))
  }

  /// Loads the rounds of earlier turns. Those that have expired are left out.
  ///
  /// - Parameter includesLast: Whether the turn of the last message is an earlier one too.
  mutating func restore(includesLast: Bool) async {
    guard let store else { return }
    var remaining = store.maximumValueBytes
    let earlier = messages.indices.dropLast(includesLast ? 0 : 1)
    for index in earlier.suffix(Self.maximumRestoredTurns).reversed() {
      guard let bytes = await store.read(keys[index]), var turn = SuspendedTurn(parsing: bytes),
        !turn.messages.isEmpty
      else { continue }
      remaining -= bytes.count
      if remaining < 0 { break }
      if !turns.isEmpty { turn.truncateResults(to: Self.maximumOlderResultBytes) }
      turns[index] = turn
    }
  }

  /// Stores the rounds that follow the last message, without their images. Even if there are none, they replace those
  /// of an earlier answer to that message.
  func save(turnOf conversation: Conversation, for time: Duration) async {
    guard let key = keys.last else { return }
    let turn = SuspendedTurn(
      messages: conversation.turn.filter { !$0.hasImages }, delimiters: conversation.delimiters)
    await store?.write(turn.encoded, under: key, for: time)
  }
}

extension SuspendedTurn {
  fileprivate mutating func truncateResults(to limit: Int) {
    for index in messages.indices where messages[index].role == "tool" {
      messages[index] = messages[index].truncated(to: limit) ?? messages[index]
    }
  }
}
