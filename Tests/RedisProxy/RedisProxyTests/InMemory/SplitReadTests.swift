import NIOCore
import Redis
import Testing

@testable import RedisProxy
@testable import RedisUpstream

@Suite struct SplitReadTests {
  @Test func repliesComeInTheOrderOfTheCommands() throws {
    let proxy = try InMemoryProxy(splitsReads: true)
    let client = try proxy.connect()
    try client.send("SET a 1", "GET a", "GET b", "INCR n", "GET c")
    let (primary, replica) = (try proxy.shared, try proxy.server(2))
    #expect(primary.received == ["SET a 1", "INCR n"])
    #expect(replica.received == ["GET a", "GET b", "GET c"])
    try replica.reply("$1\r\n1\r\n")
    try replica.reply("$1\r\n2\r\n")
    #expect(try client.received() == "")
    try primary.reply("+OK\r\n")
    #expect(try client.received() == "+OK\r\n$1\r\n1\r\n$1\r\n2\r\n")
    try replica.reply("$1\r\n3\r\n")
    try primary.reply(":1\r\n")
    #expect(try client.received() == ":1\r\n$1\r\n3\r\n")
  }

  @Test func aPausedReplicaResumesAfterBufferedRepliesAreWritten() throws {
    let proxy = try InMemoryProxy(splitsReads: true)
    let client = try proxy.connect()
    try client.send("INCR n", "GET a", "INCR n", "GET a", "GET a")
    let (primary, replica) = (try proxy.shared, try proxy.server(2))
    let large = "$700000\r\n" + String(repeating: "x", count: 700_000) + "\r\n"
    try replica.reply(large)
    try replica.reply(large)
    let reader = try #require(
      proxy.worker.manager.pool(UpstreamKey(role: .reader)).shared.connections.first)
    #expect(reader.pausedBy === client.handler)
    try primary.reply(":1\r\n")
    #expect(try client.received().utf8.count == large.utf8.count + 4)
    #expect(reader.pausedBy == nil)
    try primary.reply(":2\r\n")
    try replica.reply(large)
    #expect(try client.received().utf8.count == 2 * large.utf8.count + 4)
  }

  @Test func readsGoToThePrimaryAfterAWrite() throws {
    let proxy = try InMemoryProxy(splitsReads: true) { $0.readYourWrites = .seconds(2) }
    let client = try proxy.connect()
    try client.send("GET a")
    try proxy.server(2).reply("$-1\r\n")
    try client.send("SET a 1")
    proxy.advance(by: .seconds(10))
    try client.send("GET a")
    // The silent connection takes no more commands, so the read follows on a new one.
    let silent = try proxy.shared
    #expect(silent.received == ["SET a 1"])
    try silent.reply("+OK\r\n")
    proxy.run()
    let primary = try proxy.shared
    #expect(primary.received == ["GET a"])
    try primary.reply("$1\r\n1\r\n")
    proxy.advance(by: .seconds(1))
    try client.send("GET b")
    #expect(primary.received == ["GET b"])
    try primary.reply("$-1\r\n")
    proxy.advance(by: .seconds(2))
    try client.send("GET c")
    #expect(try proxy.server(2).received == ["GET c"])
  }
}
