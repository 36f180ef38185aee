import NIOCore
import Redis
import RedisCommands
import RedisUpstream

/// The per-connection settings that Redis would keep for a client: user, protocol version,
/// database, name and reply mode.
///
/// Server connections are shared, so the proxy handles the commands that change these settings.
/// This state machine interprets them and returns an ``Action`` for ``CommandRouter`` to perform.
struct ClientSession {
  enum Action {
    case none
    case reply(RESPValue)
    /// Check the change with the server, then call ``ClientSession/apply(_:hello:)``.
    case verify(Change)
    case reset
    case quit

    fileprivate static let ok = Action.reply(.simpleString("OK"))
    fileprivate static let noAuth = error("NOAUTH Authentication required.")
    fileprivate static let invalidName = error(
      "ERR Client names cannot contain spaces, newlines or special characters.")

    fileprivate static func error(_ text: String) -> Action { .reply(.simpleError(text)) }
  }

  /// The settings that `AUTH`, `HELLO` or `SELECT` requests.
  struct Change {
    var key: UpstreamKey
    var hasCredentials = false
    var isHello = false
    var name: ByteBuffer?
  }

  /// The argument of `CLIENT REPLY`.
  enum ReplyMode: String {
    case on = "ON"
    case off = "OFF"
    case skip = "SKIP"
  }

  let id: Int
  /// The user, protocol version and database, which select the client's connection pool.
  private(set) var key = UpstreamKey(role: .primary)
  /// Empty if no name is set.
  private(set) var name = ByteBuffer()
  private(set) var library = ""
  private(set) var libraryVersion = ""
  private var replyMode = ReplyMode.on

  init(id: Int) { self.id = id }

  /// Returns whether the next reply must be dropped, and consumes a `CLIENT REPLY SKIP`.
  mutating func suppressesNextReply() -> Bool {
    guard replyMode != .on else { return false }
    if replyMode == .skip { replyMode = .on }
    return true
  }

  /// Returns the reply mode and turns replies on, for when the server takes over suppressing them.
  mutating func takeReplyMode() -> ReplyMode { exchange(&replyMode, with: .on) }

  /// Restores the settings of a new connection, as `RESET` does.
  mutating func reset() {
    (key, name, replyMode) = (UpstreamKey(role: .primary), ByteBuffer(), .on)
  }

  /// - Parameter needsLogin: Whether the server requires a login that the client has not made.
  mutating func handle(
    _ command: SessionCommand, _ arguments: CommandArguments, needsLogin: Bool
  ) -> Action {
    switch command {
    case .auth: auth(arguments)
    case .hello: hello(arguments)
    case .client: needsLogin ? .noAuth : client(arguments)
    case .select: select(arguments, needsLogin: needsLogin)
    case .reset: .reset
    case .quit: .quit
    }
  }

  /// Applies a change that the server has accepted, and returns the reply for the client.
  ///
  /// - Parameter hello: The server's reply to `HELLO`; nil if it requires a login first.
  mutating func apply(_ change: Change, hello: RESPValue?) -> RESPValue {
    guard change.isHello else {
      key = change.key
      return .simpleString("OK")
    }
    guard let hello else {
      return .simpleError(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the "
          + "HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and "
          + "select the RESP protocol version at the same time")
    }
    key = change.key
    if let name = change.name { self.name = ByteBuffer(buffer: name) }
    guard var entries = hello.entries else { return hello }
    let isCluster = hello["mode"]?.string == "cluster"
    for index in entries.indices {
      switch entries[index].key.string {
      case "id": entries[index].value = .integer(Int64(id))
      case "mode" where isCluster: entries[index].value = "standalone"
      case "role" where isCluster: entries[index].value = "master"
      default: break
      }
    }
    return .map(entries)
  }

  private func auth(_ arguments: CommandArguments) -> Action {
    guard arguments.count >= 2 else {
      return .error("ERR wrong number of arguments for 'auth' command")
    }
    guard arguments.count <= 3 else { return .error("ERR syntax error") }
    var change = Change(key: key, hasCredentials: true)
    change.key.identity = .client(
      RedisCredentials(
        username: arguments.count == 3 ? arguments[1] : nil,
        password: arguments[arguments.count - 1] ?? ""))
    return .verify(change)
  }

  private func hello(_ arguments: CommandArguments) -> Action {
    var change = Change(key: key, isHello: true)
    if let text = arguments[1] {
      guard let number = Int64(text) else {
        return .error("ERR Protocol version is not an integer or out of range")
      }
      guard let version = RESPVersion(rawValue: Int(clamping: number)) else {
        return .error("NOPROTO unsupported protocol version")
      }
      change.key.version = version
    }
    var index = 2
    while index < arguments.count {
      let remaining = arguments.count - index - 1
      if arguments.has("AUTH", at: index), remaining >= 2 {
        change.key.identity = .client(
          RedisCredentials(username: arguments[index + 1], password: arguments[index + 2] ?? ""))
        change.hasCredentials = true
        index += 3
      } else if arguments.has("SETNAME", at: index), remaining >= 1 {
        guard Self.isValidName(arguments.words[index + 1]) else { return .invalidName }
        change.name = arguments.words[index + 1]
        index += 2
      } else {
        return .error("ERR Syntax error in HELLO option '\(arguments[index] ?? "")'")
      }
    }
    return .verify(change)
  }

  private func select(_ arguments: CommandArguments, needsLogin: Bool) -> Action {
    guard arguments.count == 2 else {
      return .error("ERR wrong number of arguments for 'select' command")
    }
    guard !needsLogin else { return .noAuth }
    guard let number = arguments[1].flatMap(Int64.init), number.description == arguments[1] else {
      return .error("ERR value is not an integer or out of range")
    }
    guard let database = Int32(exactly: number) else {
      return .error("ERR value is out of range, value must between \(Int32.min) and \(Int32.max)")
    }
    guard database >= 0 else { return .error("ERR DB index is out of range") }
    var change = Change(key: key)
    change.key.database = Int(database)
    change.key.selectedBy = nil
    return .verify(change)
  }

  private mutating func client(_ arguments: CommandArguments) -> Action {
    switch arguments[1]?.uppercased() ?? "" {
    case "ID": return .reply(.integer(Int64(id)))
    case "GETNAME": return .reply(name.readableBytes > 0 ? .bulkString(name) : .null)
    case "SETNAME":
      guard Self.isValidName(arguments.words[2]) else { return .invalidName }
      name = ByteBuffer(buffer: arguments.words[2])
      return .ok
    case "SETINFO": return setInfo(arguments)
    case "REPLY":
      guard let mode = ReplyMode(rawValue: arguments[2]?.uppercased() ?? "") else {
        return .error("ERR syntax error")
      }
      if mode != .skip || replyMode != .off { replyMode = mode }
      return mode == .on ? .ok : .none
    default: return .error("ERR unknown subcommand '\(arguments[1] ?? "")'. Try CLIENT HELP.")
    }
  }

  private mutating func setInfo(_ arguments: CommandArguments) -> Action {
    let (attribute, value) = (arguments[2] ?? "", arguments[3] ?? "")
    guard Self.isValidName(arguments.words[3]) else {
      return .error("ERR \(attribute) cannot contain spaces, newlines or special characters.")
    }
    switch attribute.lowercased() {
    case "lib-name": library = String(value.prefix(128))
    case "lib-ver": libraryVersion = String(value.prefix(128))
    default: return .error("ERR Unrecognized option '\(attribute)'")
    }
    return .ok
  }

  /// Matches `validateClientName` in Redis.
  private static func isValidName(_ name: ByteBuffer) -> Bool {
    name.readableBytesView.allSatisfy { (UInt8(ascii: "!")...UInt8(ascii: "~")).contains($0) }
  }
}
