import NIOCore
import Testing

@testable import RedisProxy
@testable import RedisUpstream

/// The commands of a transaction run inside it or not at all.
@Suite struct TransactionTests {
  private static let queued = "+QUEUED\r\n"

  @Test(arguments: ["MULTI", "WATCH k"])
  func noCommandOfATransactionRunsWithoutAConnection(start: String) throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(1) }
    let client = try proxy.connect()
    // The shared connection stays open, but the server accepts no new ones.
    proxy.refuse(1)
    try client.send(start, "SET a 1", "SET b 2", "EXEC")
    proxy.advance(by: .seconds(3))
    #expect(try client.received() == "")
    #expect(!client.isOpen)
    #expect(try proxy.shared.received == [])
  }

  @Test(arguments: ["MULTI", "WATCH k"])
  func commandsAfterALostMultiDoNotRun(start: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send(start, "SET a 1")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    #expect(dedicated.received == [start, "SET a 1"])
    // More commands are buffered than may be in flight.
    try client.send("SET b 2")
    dedicated.channel.close(promise: nil)
    proxy.run()
    try? client.send("SET c 3")
    #expect(try client.received() == "")
    #expect(!client.isOpen)
    #expect(proxy.connections(to: 1).allSatisfy { $0.received.isEmpty })
  }

  @Test func anIdleClientIsClosedWithTheConnectionThatItUsedLast() throws {
    let proxy = try InMemoryProxy()
    let (client, other) = (try proxy.connect(), try proxy.connect())
    try client.send("MULTI", "EXEC")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    try dedicated.reply("+OK\r\n")
    try dedicated.reply("*0\r\n")
    try other.send("GET a")
    dedicated.channel.close(promise: nil)
    #expect(try client.received() == "+OK\r\n*0\r\n")
    #expect(!client.isOpen)
    #expect(other.isOpen)
  }

  /// Otherwise the following commands would run in the old database.
  @Test(arguments: ["SELECT 3", "AUTH app secret", "HELLO 3"])
  func aClientWhoseSelectFailsIsClosed(command: String) throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(1) }
    let client = try proxy.connect()
    proxy.refuse(1)
    try client.send(command, "FLUSHDB")
    proxy.advance(by: .seconds(3))
    #expect(try client.received() == "")
    #expect(!client.isOpen)
    #expect(try proxy.shared.received == [])
  }

  /// The connection was requested for another database.
  @Test func aConnectionThatWasNotNeededIsNotUsedLater() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    proxy.delaysHandshakes = true
    let large = InMemoryClient.encode(["SET", "k", String(repeating: "x", count: 100_000)])
    try client.write(String(large.prefix(70_000)))
    try client.write(
      String(large.dropFirst(70_000)) + InMemoryClient.encode(["SELECT", "3"])
        + InMemoryClient.encode(["MULTI"]))
    proxy.delaysHandshakes = false
    proxy.run()
    let shared = try #require(proxy.connections(to: 1).first { !$0.received.isEmpty })
    try shared.reply("+OK\r\n")
    proxy.run()
    let multi = try #require(proxy.connections(to: 1).first { $0.received == ["MULTI"] })
    #expect(multi !== shared)
    #expect(try client.received() == "+OK\r\n+OK\r\n")
    #expect(client.handler.router.dedicated?.key.database == 3)
  }
}
