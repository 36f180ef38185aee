import JSON
import LLMProtocols

/// The saved state of an agent response (a turn) that waits for the client to run its own tools. It
/// holds the model's messages and server-side tool results, which the client never sees.
///
/// The client receives only its own tool calls and returns their results in a new request. The call
/// IDs contain the secret under which the turn is stored, so the model keeps what it has read.
struct SuspendedTurn: Sendable {
  private static let prefix = "call_"
  private static let secretLength = 22
  /// The number of store lookups per request.
  private static let maximumRestoredTurns = 256

  var messages: [AgentMessage]
  /// The random codes that mark untrusted text in the messages.
  var delimiters: Set<String>

  init(messages: [AgentMessage], delimiters: Set<String>) {
    self.messages = messages
    self.delimiters = delimiters
  }

  /// Returns a cryptographically random string with at least 128 bits of entropy.
  static func newSecret() -> String {
    let letters = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789")
    return String((0..<secretLength).map { _ in letters[Int.random(in: letters.indices)] })
  }

  /// Returns a tool call ID within OpenAI's limit of 40 characters.
  static func id(_ secret: String, call: Int) -> String { "\(prefix)\(secret)_\(call)" }

  /// Extracts the secret from an ID that an agent generated. Returns nil for a provider's ID.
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

  /// Drops images, oldest first, until the encoded turn fits in `limit` bytes.
  mutating func dropImages(toFit limit: Int) {
    for index in messages.indices where messages[index].hasImages && encoded.count > limit {
      messages[index].dropImages()
    }
  }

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

  // MARK: Storage

  /// Returns the turn's key in the key-value store. `owner` is the caller's identity.
  static func key(_ secret: String, of owner: String) -> String { "turn:\(secret):\(owner)" }

  /// Inserts suspended turns into the client's messages. A message stays unchanged if its turn has
  /// expired or belongs to another owner.
  static func restore(
    _ messages: [AgentMessage], of owner: String, from store: (any AgentStore)?
  ) async -> Conversation {
    var restored: [AgentMessage] = []
    var delimiters: Set<String> = []
    // Tool results must be adjacent, so the images from tools go after the client's results.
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

  /// Loads turns by message index, newest first. A short ID can refer to megabytes, so each turn is
  /// loaded once, and their total size is limited to that of one stored value.
  private static func turns(
    in messages: [AgentMessage], of owner: String, from store: (any AgentStore)?
  ) async -> [Int: SuspendedTurn] {
    guard let store else { return [:] }
    var turns: [Int: SuspendedTurn] = [:]
    var secrets: Set<String> = []
    var remaining = store.maximumValueBytes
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
  /// The secret of the suspended turn that this message's tool calls belong to, if any.
  fileprivate var turnSecret: String? {
    guard role == "assistant", let root = try? JSONDocument(parsing: bytes).root else { return nil }
    return root.member("tool_calls")?.elements.first?.member("id")?.string
      .flatMap(SuspendedTurn.secret)
  }
}
