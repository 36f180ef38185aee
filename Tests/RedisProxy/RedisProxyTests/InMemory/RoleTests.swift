import NIOCore
import Redis
import ServiceKit
import Testing

@testable import RedisProxy
@testable import RedisTopology
@testable import RedisUpstream

@Suite struct RoleTests {
  private static let readOnly = "-READONLY You can't write against a read only replica.\r\n"

  private func pair() throws -> InMemoryProxy {
    let proxy = try InMemoryProxy {
      $0.upstream.primary = [1, 4].map { RedisAddress(host: "127.0.0.1", port: $0) }
    }
    proxy.advance(by: .seconds(2))
    return proxy
  }

  @Test func aFailoverMovesAllConnections() throws {
    let proxy = try pair()
    let client = try proxy.connect()
    try client.send("SET a 1")
    proxy.setReplica(1, true)
    proxy.setReplica(4, false)
    let former = try #require(proxy.connections(to: 1).first { $0.received == ["SET a 1"] })
    try former.reply(Self.readOnly)
    #expect(try client.received() == Self.readOnly)
    try client.send("SET a 1")
    proxy.advance(by: .seconds(1))
    #expect(proxy.connections(to: 4).contains { $0.received == ["SET a 1"] })
    #expect(!former.isOpen)
  }

  @Test func withoutReaderRoutingReadsWaitUntilThePrimaryIsBack() throws {
    let proxy = try pair()
    proxy.stopServer(1)
    proxy.setLinked(4, false)
    proxy.advance(by: .seconds(3))
    let client = try proxy.connect()
    try client.send("GET a", "SET a 1")
    #expect(proxy.connections(to: 4).allSatisfy { $0.received.isEmpty })
    #expect(try client.received() == "")
    proxy.startServer(1)
    proxy.advance(by: .seconds(4))
    #expect(proxy.connections(to: 1).contains { $0.received == ["GET a", "SET a 1"] })
  }

  @Test func aPromotedReplicaStaysThePrimary() throws {
    let proxy = try pair()
    proxy.stopServer(1)
    proxy.advance(by: .seconds(3))
    proxy.setReplica(4, false)
    proxy.advance(by: .seconds(1))
    // The former primary returns without knowing of the failover.
    proxy.startServer(1)
    proxy.advance(by: .seconds(8))
    let client = try proxy.connect()
    try client.send("SET a 1")
    #expect(proxy.connections(to: 4).contains { $0.received == ["SET a 1"] })
    #expect(proxy.connections(to: 1).isEmpty)
  }

  /// The first connection after the outage may be one for a login.
  @Test func noReplicaIsAddedBesideThePrimary() throws {
    let proxy = try pair()
    let client = try proxy.connect()
    proxy.stopServer(1)
    proxy.stopServer(4)
    proxy.advance(by: .seconds(4))
    try client.send("HELLO 2")
    proxy.startServer(1)
    proxy.startServer(4)
    proxy.advance(by: .seconds(12))
    #expect(!proxy.connections(to: 1).isEmpty)
    #expect(proxy.connections(to: 4).isEmpty)
  }

  @Test func aScriptErrorDoesNotTriggerAFailover() throws {
    let proxy = try pair()
    let client = try proxy.connect()
    for reply in [Self.readOnly, "-LOADING x\r\n", "-MASTERDOWN x\r\n"] {
      try client.send("EVAL return redis.error_reply(x) 0")
      let primary = try #require(proxy.connections(to: 1).first { !$0.received.isEmpty })
      try primary.reply(reply)
      #expect(try client.received() == reply)
      #expect(primary.isOpen)
    }
    #expect(proxy.worker.manager.metrics.roleLookups == 0)
  }

  @Test func aReplicaThatLostItsPrimaryIsAvoided() throws {
    let proxy = try InMemoryProxy(splitsReads: true) {
      $0.upstream.reader = [2, 3].map { RedisAddress(host: "127.0.0.1", port: $0) }
    }
    proxy.advance(by: .seconds(2))
    #expect(proxy.connections(to: 2).count == 1)
    #expect(proxy.connections(to: 3).count == 1)
    proxy.setLinked(2, false)
    proxy.advance(by: .seconds(2))
    #expect(proxy.connections(to: 2).isEmpty)
    let client = try proxy.connect()
    try client.send("GET a", "GET b")
    #expect(try proxy.server(3).received == ["GET a", "GET b"])
    for _ in 0..<2 { try proxy.server(3).reply("$-1\r\n") }
    proxy.setLinked(2, true)
    for _ in 0..<10 { proxy.advance(by: .seconds(1)) }
    #expect(proxy.connections(to: 2).count == 1)
  }

  @Test func aFrozenReplicaIsAvoidedUntilItRecovers() throws {
    let proxy = try InMemoryProxy(splitsReads: true)
    proxy.advance(by: .seconds(1))
    proxy.setFrozen(2, true)
    proxy.advance(by: .seconds(5))
    let client = try proxy.connect()
    try client.send("GET a")
    proxy.advance(by: .seconds(1))
    #expect(try proxy.shared.received == ["GET a"])
    try proxy.shared.reply("$-1\r\n")
    #expect(try client.received() == "$-1\r\n")
    proxy.setFrozen(2, false)
    proxy.advance(by: .seconds(4))
    try client.send("GET b")
    #expect(try proxy.server(2).received == ["GET b"])
  }

  @Test func aFrozenPrimaryIsAbandonedAfterAPromotion() throws {
    let proxy = try pair()
    let clients = try (0..<3).map { _ in try proxy.connect() }
    try clients[0].send("SET a 1")
    try clients[1].send("BLPOP q 0")
    let inUse = proxy.connections(to: 1)
    proxy.setFrozen(1, true)
    proxy.advance(by: .seconds(10))
    // It may only be busy.
    #expect(inUse.map(\.isOpen) == [true, true])
    #expect(try clients[0].received() == "")
    proxy.setReplica(4, false)
    proxy.advance(by: .seconds(3))
    #expect(inUse.map(\.isOpen) == [false, false])
    for client in clients[...1] {
      #expect(try client.received() == "")
      #expect(!client.isOpen)
    }
    try clients[2].send("SET a 2")
    #expect(proxy.connections(to: 4).contains { $0.received == ["SET a 2"] })
  }

  @Test func aUserWithoutRolePermissionReachesThePrimary() throws {
    let proxy = try pair()
    proxy.refusesRoleQueries = true
    for _ in 0..<4 {
      let client = try proxy.connect()
      try client.send("AUTH app secret", "BLPOP q 0")
      #expect(try client.received() == "+OK\r\n")
    }
    #expect(proxy.connections(to: 1).filter { $0.received == ["BLPOP q 0"] }.count == 4)
    #expect(proxy.connections(to: 4).isEmpty)
  }

  @Test func concurrentLoginsAreLimited() throws {
    let proxy = try InMemoryProxy()
    proxy.delaysHandshakes = true
    let clients = try (0..<100).map { _ in try proxy.connect() }
    for client in clients { try client.send("AUTH secret") }
    #expect(proxy.connections(to: 1).count <= 33)
    proxy.delaysHandshakes = false
    proxy.run()
    for client in clients { #expect(try client.received() == "+OK\r\n") }
  }
}
