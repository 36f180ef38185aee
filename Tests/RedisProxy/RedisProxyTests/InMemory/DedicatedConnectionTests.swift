import NIOCore
import Redis
import Testing

@testable import RedisProxy
@testable import RedisUpstream

@Suite struct DedicatedConnectionTests {
  /// Returns a client that has leased and released a dedicated connection.
  private func used(_ proxy: InMemoryProxy) throws -> (
    client: InMemoryClient, dedicated: InMemoryServer
  ) {
    let client = try proxy.connect()
    try client.send("BLPOP q 1")
    let dedicated = try #require(proxy.connections(to: 1).last)
    try dedicated.reply("*-1\r\n")
    #expect(try client.received() == "*-1\r\n")
    return (client, dedicated)
  }

  @Test func aCleanConnectionIsReused() throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try used(proxy)
    try client.send("BLPOP q 1")
    #expect(dedicated.received == ["BLPOP q 1"])
  }

  @Test func idleConnectionsTimeOut() throws {
    let proxy = try InMemoryProxy { $0.upstream.maximumIdleTime = .seconds(5) }
    let (_, dedicated) = try used(proxy)
    proxy.advance(by: .seconds(3))
    #expect(dedicated.isOpen)
    proxy.advance(by: .seconds(4))
    #expect(!dedicated.isOpen)
    #expect(proxy.connections(to: 1).count == 1)
  }

  @Test func theMinimumOfIdleConnectionsIsKept() throws {
    let proxy = try InMemoryProxy {
      $0.upstream.minimumIdleConnections = 2
      $0.upstream.maximumIdleTime = .seconds(5)
    }
    for _ in 0..<5 { proxy.advance(by: .seconds(1)) }
    let clients = try (0..<4).map { _ in try proxy.connect() }
    for client in clients { try client.send("BLPOP q 1") }
    for server in proxy.connections(to: 1) where !server.received.isEmpty {
      try server.reply("*-1\r\n")
    }
    proxy.run()
    #expect(proxy.worker.manager.pool(UpstreamKey(role: .primary)).dedicated.idle.count == 4)
    for _ in 0..<10 { proxy.advance(by: .seconds(1)) }
    #expect(proxy.worker.manager.pool(UpstreamKey(role: .primary)).dedicated.idle.count == 2)
  }

  @Test func aConnectionThatExpiresWhileLeasedIsNotReused() throws {
    let proxy = try InMemoryProxy { $0.upstream.maximumLifetime = .seconds(5) }
    let client = try proxy.connect()
    try client.send("BLPOP q 0")
    let dedicated = try #require(proxy.connections(to: 1).last)
    proxy.advance(by: .seconds(7))
    #expect(dedicated.isOpen)
    try dedicated.reply("*-1\r\n")
    proxy.run()
    #expect(!dedicated.isOpen)
  }

  @Test func aConnectionToADemotedPrimaryIsNotReused() throws {
    let proxy = try InMemoryProxy {
      $0.upstream.primary = [1, 4].map { RedisAddress(host: "127.0.0.1", port: $0) }
    }
    proxy.advance(by: .seconds(1))
    let client = try proxy.connect()
    try client.send("BLPOP q 1")
    let dedicated = try #require(proxy.connections(to: 1).last)
    proxy.setReplica(1, true)
    proxy.setReplica(4, false)
    try dedicated.reply("-READONLY You can't write against a read only replica.\r\n")
    #expect(try client.received().hasPrefix("-READONLY"))
    #expect(!dedicated.isOpen)
    try client.send("BLPOP q 1")
    proxy.advance(by: .seconds(1))
    #expect(proxy.connections(to: 4).contains { $0.received == ["BLPOP q 1"] })
  }

  @Test func aPausedConnectionIsNotReused() throws {
    let proxy = try InMemoryProxy()
    let slow = try proxy.connect()
    try slow.send("MULTI")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    for reply in ["+OK\r\n", "+QUEUED\r\n"] {
      try dedicated.reply(reply)
      if reply == "+OK\r\n" { try slow.send("GET big") }
    }
    try slow.send("EXEC")
    slow.setReading(false)
    try dedicated.reply("*1\r\n$3\r\nbig\r\n")
    proxy.run()
    #expect(!dedicated.isOpen)
    let other = try proxy.connect()
    try other.send("BLPOP q 1")
    let next = try proxy.server(InMemoryProxy.primary, at: 1)
    try next.reply("*-1\r\n")
    #expect(try other.received() == "*-1\r\n")
  }

  @Test func waitNeedsABarrierOnlyAfterWritesOnAnotherConnection() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("WAIT 1 0")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    #expect(dedicated.received == ["WAIT 1 0"])
    try dedicated.reply(":1\r\n")
    try client.send("SET a 1", "WAIT 1 0", "WAIT 2 0")
    try proxy.shared.reply("+OK\r\n")
    proxy.run()
    #expect(dedicated.received == ["SPUBLISH redis-proxy-barrier "])
    for (reply, next) in [(":0\r\n", "WAIT 1 0"), (":1\r\n", "WAIT 2 0")] {
      try dedicated.reply(reply)
      proxy.run()
      #expect(dedicated.received == [next])
    }
    #expect(try client.received() == ":1\r\n+OK\r\n:1\r\n")
  }

  @Test func attemptsAreLimitedWhileTheServerIsUnavailable() throws {
    let proxy = try InMemoryProxy()
    let clients = try (0..<200).map { _ in try proxy.connect() }
    proxy.stopServer(1)
    let before = proxy.attempts
    for client in clients { try client.send("BLPOP q 1") }
    for _ in 0..<50 { proxy.advance(by: .milliseconds(100)) }
    #expect(proxy.attempts - before < 100)
    for _ in 0..<60 { proxy.advance(by: .milliseconds(100)) }
    for client in clients {
      #expect(try client.received() == "")
      #expect(!client.isOpen)
    }
  }

  @Test func clientsThatWaitedGetTheirConnectionsWhenTheServerIsBack() throws {
    let proxy = try InMemoryProxy()
    let clients = try (0..<50).map { _ in try proxy.connect() }
    proxy.stopServer(1)
    for client in clients { try client.send("BLPOP q 1") }
    proxy.startServer(1)
    for _ in 0..<30 { proxy.advance(by: .milliseconds(100)) }
    let asked = proxy.connections(to: 1).filter { $0.received == ["BLPOP q 1"] }
    #expect(asked.count == 50)
    for client in clients { #expect(client.isOpen) }
  }
}
