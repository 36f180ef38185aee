/// A state machine that sets the protocol version, credentials, name and database of a new
/// connection.
///
/// `HELLO 3 AUTH … SETNAME …` does most of this in one command. If the server rejects the command
/// or the version, the handshake falls back to RESP2. See
/// https://redis.io/docs/latest/commands/hello.
struct RedisHandshake {
  /// The command that waits for its reply.
  private enum Step: String {
    case hello = "HELLO"
    case auth = "AUTH"
    case setName = "CLIENT SETNAME"
    case select = "SELECT"
    case info = "INFO"
  }

  enum Action {
    case send(RESPCommand)
    case ready(RESPVersion)
    case fail(RedisError)
  }

  private let address: RedisAddress
  private let credentials: RedisCredentials?
  private let requirement: ServerRequirement
  private let name: String
  private var step = Step.hello
  private var version = RESPVersion.three

  init(_ configuration: RedisConfiguration) {
    address = configuration.address
    credentials = address.credentials ?? configuration.credentials
    requirement = configuration.requirement
    name = String(configuration.clientName.filter { $0.isASCII && $0 > " " && $0 < "\u{7F}" })
  }

  /// Describes the pending step for error messages.
  var expectedReply: String { "reply to \(step.rawValue)" }

  /// The first command.
  func begin() -> RESPCommand {
    var command = RESPCommand("HELLO", 3)
    if let credentials {
      command.append("AUTH")
      command.append(credentials.username ?? "default")
      command.append(credentials.password)
    }
    if !name.isEmpty {
      command.append("SETNAME")
      command.append(name)
    }
    return command
  }

  mutating func receive(_ reply: RESPValue) -> Action {
    let code = reply.errorCode
    switch step {
    case .hello:
      guard let error = reply.error else {
        return fail(requirement.refusal(hello: reply)) ?? selectDatabase()
      }
      let isUnknown = error.lowercased().hasPrefix("err unknown command")
      guard code == "NOPROTO" || code == "NOPERM" || isUnknown else {
        return .fail(refusal(error))
      }
      version = .two
      return authenticate()
    case .auth:
      if let error = reply.error { return .fail(refusal(error)) }
      return setName()
    case .setName:
      // The name is optional, so a user without this permission can still connect.
      return selectDatabase()
    case .select:
      if let error = reply.error { return .fail(refusal(error)) }
      return checkReplication()
    case .info: return fail(requirement.refusal(replication: reply)) ?? .ready(version)
    }
  }

  private mutating func authenticate() -> Action {
    guard let credentials else { return setName() }
    step = .auth
    return .send(credentials.authCommand)
  }

  private mutating func setName() -> Action {
    guard !name.isEmpty else { return selectDatabase() }
    step = .setName
    return .send(RESPCommand("CLIENT", "SETNAME", .string(name)))
  }

  private mutating func selectDatabase() -> Action {
    guard address.database != 0 else { return checkReplication() }
    step = .select
    return .send(RESPCommand("SELECT", .integer(Int64(address.database))))
  }

  private mutating func checkReplication() -> Action {
    guard case .originalPrimary = requirement else { return .ready(version) }
    step = .info
    return .send(RESPCommand("INFO", "replication"))
  }

  private func fail(_ refusal: (code: String, message: String)?) -> Action? {
    refusal.map { .fail(RedisError(.server(code: $0), address: address.description, $1)) }
  }

  private func refusal(_ error: String) -> RedisError {
    let code = String(error.prefix { $0 != " " })
    // An "unknown command" error quotes the arguments, which may include the password.
    let isSafe = credentials.map { !error.contains($0.password) } ?? true
    var message = "\(step.rawValue) was refused: \(isSafe ? String(error.prefix(200)) : code)"
    if code == "NOAUTH" { message += " (no credentials are configured)" }
    return RedisError(.server(code: code), address: address.description, message)
  }
}
