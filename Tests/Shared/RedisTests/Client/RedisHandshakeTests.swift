import NIOCore
import Testing

@testable import Redis

@Suite struct RedisHandshakeTests {
  private let secret = RedisCredentials(username: "alice", password: "se cret")

  @Test func helloCarriesCredentialsAndName() {
    var handshake = handshake("redis://alice:pw@host/2")
    #expect(text(of: handshake.begin()) == "HELLO 3 AUTH alice pw SETNAME hippocampus")
    #expect(text(of: handshake.receive(.map([]))) == "SELECT 2")
    #expect(text(of: handshake.receive(.simpleString("OK"))) == "ready 3")
  }

  @Test func sendsOnlyConfiguredSettings() {
    var configuration = RedisConfiguration(address: RedisAddress(host: "host"))
    configuration.clientName = "\n"
    var handshake = RedisHandshake(configuration)
    #expect(text(of: handshake.begin()) == "HELLO 3")
    #expect(text(of: handshake.receive(.map([]))) == "ready 3")
  }

  @Test func aPasswordAloneIsForTheDefaultUser() {
    let handshake = handshake("redis://:pw@host")
    #expect(text(of: handshake.begin()) == "HELLO 3 AUTH default pw SETNAME hippocampus")
  }

  @Test(arguments: [
    "ERR unknown command `HELLO`, with args beginning with: `3`, `AUTH`, `alice`, `pw`, ",
    "ERR unknown command 'HELLO'", "NOPROTO unsupported protocol version",
    "NOPERM this user has no permissions to run the 'hello' command",
  ])
  func fallsBackToVersion2(refusal: String) {
    var handshake = handshake("redis://alice:pw@host/2")
    _ = handshake.begin()
    #expect(text(of: handshake.receive(.simpleError(refusal))) == "AUTH alice pw")
    #expect(text(of: handshake.receive(.simpleString("OK"))) == "CLIENT SETNAME hippocampus")
    // A refused name does not fail the handshake.
    #expect(text(of: handshake.receive(.simpleError("NOPERM"))) == "SELECT 2")
    #expect(text(of: handshake.receive(.simpleString("OK"))) == "ready 2")
  }

  @Test func version2WithAPasswordAlone() {
    var handshake = handshake("redis://:pw@host")
    _ = handshake.begin()
    #expect(text(of: handshake.receive(.simpleError("NOPROTO"))) == "AUTH pw")
  }

  @Test(arguments: [
    ("WRONGPASS invalid username-password pair or user is disabled.", "WRONGPASS"),
    ("NOAUTH HELLO must be called with the client already authenticated", "NOAUTH"),
    ("LOADING Redis is loading the dataset in memory", "LOADING"),
    ("ERR max number of clients reached", "ERR"),
  ])
  func reportsTheRefusedStep(refusal: String, code: String) throws {
    var handshake = handshake("host:1")
    _ = handshake.begin()
    guard case .fail(let error) = handshake.receive(.simpleError(refusal)) else {
      Issue.record("not refused")
      return
    }
    #expect(error.kind == .server(code: code))
    #expect(error.address == "host:1")
    #expect(error.message.contains(refusal))
  }

  @Test func redactsAPasswordThatTheServerEchoes() {
    var handshake = handshake("redis://alice:secret@host")
    _ = handshake.begin()
    _ = handshake.receive(.simpleError("ERR unknown command 'HELLO'"))
    let action = handshake.receive(
      .simpleError("ERR unknown command `AUTH`, with args beginning with: `alice`, `secret`, "))
    #expect(text(of: action) == "fail Redis host:6379: AUTH was refused: ERR")
  }

  @Test func anUnknownDatabaseFails() {
    var handshake = handshake("redis://host/99")
    _ = handshake.begin()
    _ = handshake.receive(.map([]))
    let action = handshake.receive(.simpleError("ERR DB index is out of range"))
    #expect(
      text(of: action)
        == "fail Redis host:6379: SELECT was refused: ERR DB index is out of range")
  }

  private func handshake(_ address: String) -> RedisHandshake {
    guard let address = try? RedisAddress(parsing: address) else {
      Issue.record("\(address)")
      return RedisHandshake(RedisConfiguration(address: RedisAddress(host: "")))
    }
    return RedisHandshake(RedisConfiguration(address: address))
  }

  private func text(of action: RedisHandshake.Action) -> String {
    switch action {
    case .send(let command): text(of: command)
    case .ready(let version): "ready \(version.rawValue)"
    case .fail(let error): "fail \(error)"
    }
  }

  private func text(of command: RESPCommand) -> String {
    words(of: command).joined(separator: " ")
  }
}

/// The arguments of a command.
func words(of command: RESPCommand) -> [String] {
  var buffer = ByteBuffer()
  command.write(into: &buffer)
  var parser = RESPParser()
  parser.append(buffer)
  return (try? parser.next())?.array?.compactMap(\.string) ?? []
}
