import NIOCore
import Redis
import Testing

@testable import RedisUpstream

@Suite struct UpstreamHandshakeTests {
  private func sent(_ action: UpstreamHandshake.Action) -> String {
    guard case .send(let command) = action else { return "" }
    var buffer = ByteBuffer()
    command.write(into: &buffer)
    return String(buffer: buffer).split(separator: "\r\n").filter {
      !$0.hasPrefix("*") && !$0.hasPrefix("$")
    }.joined(separator: " ")
  }

  @Test func theHandshakeRunsAllStepsInOrder() {
    var setup = UpstreamHandshake(
      version: .three, setup: [RESPCommand("AUTH", "u", "p"), RESPCommand("SELECT", "2")])
    #expect(sent(setup.begin()) == "AUTH u p")
    #expect(sent(setup.receive(.simpleString("OK"))) == "SELECT 2")
    #expect(sent(setup.receive(.simpleString("OK"))) == "HELLO 3")
    #expect(sent(setup.receive(.map([]))) == "INFO replication")
    #expect(sent(setup.receive(.simpleError("NOPERM no"))) == "ROLE")
    guard case .ready(let serverInfo) = setup.receive(["slave"]) else {
      Issue.record("not ready")
      return
    }
    #expect(serverInfo.status?.role == .replica)
    #expect(serverInfo.refusedCommands == ["INFO"])
    #expect(serverInfo.hello == .map([]))
  }

  @Test func theRoleInHelloIsEnough() {
    var setup = UpstreamHandshake(version: .two, setup: [])
    _ = setup.begin()
    guard case .ready(let serverInfo) = setup.receive(["role", "replica"]) else {
      Issue.record("not ready")
      return
    }
    #expect(serverInfo.status?.role == .replica)
  }

  @Test func aMissingLoginFailsOnlyForRESP3() {
    var setup = UpstreamHandshake(version: .two, setup: [])
    #expect(sent(setup.begin()) == "HELLO 2")
    guard case .ready(let serverInfo) = setup.receive(.simpleError("NOAUTH HELLO must be")) else {
      Issue.record("not ready")
      return
    }
    #expect(serverInfo.hello == nil)
    var other = UpstreamHandshake(version: .three, setup: [])
    _ = other.begin()
    guard case .refused("NOAUTH x") = other.receive(.simpleError("NOAUTH x")) else {
      Issue.record("not refused")
      return
    }
  }

  @Test func aFullServerFailsTheHandshake() {
    var setup = UpstreamHandshake(version: .two, setup: [])
    _ = setup.begin()
    let error = "ERR max number of clients reached"
    guard case .refused(error) = setup.receive(.simpleError(error)) else {
      Issue.record("not refused")
      return
    }
  }

  @Test func aWrongPasswordReturnsTheServersError() {
    var setup = UpstreamHandshake(version: .two, setup: [RESPCommand("AUTH", "p")])
    #expect(sent(setup.begin()) == "AUTH p")
    guard case .refused("WRONGPASS x") = setup.receive(.simpleError("WRONGPASS x")) else {
      Issue.record("not refused")
      return
    }
  }
}
