import JSON
import LLMProtocols

/// What an agent has done before it left the rest to the tools of its client.
///
/// The client gets its own calls only, and comes back with their results in a new request. The ids that
/// it got say where the rest is kept; without it the model would have forgotten what it has read.
struct SuspendedTurn: Sendable {
  private static let prefix = "call_"
  private static let secretLength = 22
  /// How many are looked for with one request.
  private static let maximumRestoredTurns = 256

  var messages: [AgentMessage]
  var delimiters: Set<String>

  init(messages: [AgentMessage], delimiters: Set<String>) {
    self.messages = messages
    self.delimiters = delimiters
  }

  /// 128 bits that nobody can guess.
  static func newSecret() -> String {
    let letters = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789")
    var generator = SystemRandomNumberGenerator()
    return String(
      (0..<secretLength).map { _ in
        letters[Int.random(in: letters.indices, using: &generator)]
      })
  }

  /// Of 40 characters at most, as OpenAI wants them.
  static func id(_ secret: String, call: Int) -> String { "\(prefix)\(secret)_\(call)" }

  /// The secret in an id that this process, or another one, has given; nil: it is a provider's.
  static func secret(in id: String) -> String? {
    guard id.hasPrefix(prefix) else { return nil }
    let parts = id.dropFirst(prefix.count).split(separator: "_", omittingEmptySubsequences: false)
    guard parts.count == 2, parts[0].utf8.count == secretLength, Int(parts[1]) != nil else {
      return nil
    }
    return String(parts[0])
  }

  var encoded: [UInt8] {
    var writer = JSONWriter()
    writer.object { object in
      object.array("marks") { list in
        for delimiter in delimiters.sorted() { list.string(delimiter) }
      }
      object.array("messages") { list in for message in messages { list.raw(message.bytes) } }
    }
    return writer.bytes
  }

  /// Forgets pictures, the oldest first, until no more than `limit` bytes are left to keep.
  mutating func dropImages(toFit limit: Int) {
    for index in messages.indices where messages[index].hasImages && encoded.count > limit {
      messages[index].dropImages()
    }
  }

  /// Nil if the bytes are none.
  init?(parsing bytes: [UInt8]) {
    guard let root = try? JSONDocument(parsing: bytes, limits: .init(bytes: 64 << 20)).root,
      let messages = try? root.field("messages"), let delimiters = try? root.field("marks")
    else { return nil }
    self.messages = messages.elements.map { node in
      var message = AgentMessage(node)
      message.isHidden = true
      message.hasImages = message.role == "user" && node.member("content")?.isArray == true
      return message
    }
    self.delimiters = Set(delimiters.elements.compactMap(\.string))
  }

  // MARK: Keeping

  /// Where the store has it.
  static func key(_ secret: String, of owner: String) -> String { "turn:\(secret):\(owner)" }

  /// Puts the hidden parts of earlier turns back into what a client sends.
  ///
  /// - Parameter messages: the client's. What is kept no more, or is another's, stays as the client has it.
  static func restore(
    _ messages: [AgentMessage], of owner: String, from store: (any AgentStore)?
  ) async -> Conversation {
    var restored: [AgentMessage] = []
    var delimiters: Set<String> = []
    // Providers want all results of a round together, and the client has some of them.
    var images: AgentMessage?
    let turns = await turns(in: messages, of: owner, from: store)
    for (index, message) in messages.enumerated() {
      if message.role != "tool", let images = images.take() { restored.append(images) }
      if let turn = turns[index] {
        restored += turn.messages
        if restored.last?.role == "user" { images = restored.popLast() }
        delimiters.formUnion(turn.delimiters)
      } else {
        restored.append(message)
      }
    }
    if let images { restored.append(images) }
    return Conversation(restored, delimiters: delimiters)
  }

  /// By the index of their messages. A few bytes of a request name megabytes, so each comes once, the
  /// latest first, and all together are no larger than one may be.
  private static func turns(
    in messages: [AgentMessage], of owner: String, from store: (any AgentStore)?
  ) async -> [Int: SuspendedTurn] {
    guard let store else { return [:] }
    var turns: [Int: SuspendedTurn] = [:]
    var secrets: Set<String> = []
    var remaining = store.largest
    for index in messages.indices.reversed() where secrets.count < maximumRestoredTurns {
      guard let secret = messages[index].turnSecret, secrets.insert(secret).inserted,
        let bytes = await store.read(key(secret, of: owner))
      else { continue }
      remaining -= bytes.count
      if remaining < 0 { break }
      turns[index] = SuspendedTurn(parsing: bytes)
    }
    return turns
  }
}

extension AgentMessage {
  /// Of the turn whose calls this message has; nil: it has none of a hidden turn.
  fileprivate var turnSecret: String? {
    guard role == "assistant", let root = try? JSONDocument(parsing: bytes).root else { return nil }
    return root.member("tool_calls")?.elements.first?.member("id")?.string
      .flatMap(SuspendedTurn.secret)
  }
}
