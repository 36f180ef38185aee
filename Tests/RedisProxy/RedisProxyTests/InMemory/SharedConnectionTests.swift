import NIOCore
import Testing

@testable import RedisProxy
@testable import RedisUpstream

@Suite struct SharedConnectionTests {
  @Test(arguments: [
    "XREAD COUNT 1 COUNT 1 COUNT 1 COUNT 1 BLOCK 0 STREAMS s $", "xread block\0 0 streams s $",
    "SCRIPT DEBUG YES", "SCRIPT DEBUG SYNC", "CLIENT NOSUCH", "BLPOP q 0", "brpoplpush a b 0",
    "SCRIPT KILL", "FUNCTION KILL", "FUNCTION STATS", "SHUTDOWN NOSAVE", "CLIENT UNPAUSE",
  ])
  func blockingAndStatefulCommandsAreNotShared(command: String) throws {
    let proxy = try InMemoryProxy()
    let (client, other) = (try proxy.connect(), try proxy.connect())
    try client.send(command)
    try other.send("GET a")
    #expect(try proxy.shared.received == ["GET a"])
    #expect(try proxy.server(InMemoryProxy.primary, at: 1).received.count == 1)
  }

  @Test(arguments: ["SCRIPT LOAD x", "SCRIPT DEBUG NO", "XREAD STREAMS s 0", "FUNCTION LIST"])
  func statelessCommandsAreShared(command: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send(command)
    #expect(try proxy.shared.received.count == 1)
  }

  @Test(arguments: ["GET / HTTP/1.1\r\nHost: x\r\n\r\n", "POST / HTTP/1.1\r\nHost: x\r\n\r\n"])
  func anHTTPRequestClosesOnlyItsClient(text: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.write(text)
    let shared = try proxy.shared
    while !shared.received.isEmpty { try shared.reply("-ERR wrong number of arguments\r\n") }
    _ = try client.received()
    #expect(!client.isOpen)
    #expect(shared.isOpen)
  }

  @Test func scriptsSpreadOverAFewConnectionsAndOtherCommandsAvoidThem() throws {
    let proxy = try InMemoryProxy()
    try proxy.connect().send("EVAL long 0")
    try proxy.connect().send("GET a")
    let second = try proxy.server(InMemoryProxy.primary, at: 1)
    #expect(second.received == ["GET a"])
    try second.reply("$-1\r\n")
    for _ in 0..<20 { try proxy.connect().send("EVAL short 0") }
    let connections = proxy.connections(to: 1)
    #expect(connections.count == 4)
    #expect(connections.flatMap { $0.received }.count == 21)
  }

  @Test func aCommandQueuesBehindAScriptIfNoOtherConnectionCanBeOpened() throws {
    let proxy = try InMemoryProxy()
    try proxy.connect().send("EVAL long 0")
    proxy.refuse(1)
    try proxy.connect().send("GET a")
    #expect(try proxy.shared.received == ["EVAL long 0", "GET a"])
  }

  @Test func aPausedConnectionDoesNotBlockOtherClients() throws {
    let proxy = try InMemoryProxy()
    let (slow, other) = (try proxy.connect(), try proxy.connect())
    try slow.send("GET big")
    slow.setReading(false)
    let shared = try proxy.shared
    try shared.send("$10\r\nbig")
    proxy.run()
    proxy.stopServer(5)
    try other.send("GET a")
    // The client only waits for a new connection, which opens immediately.
    let second = try proxy.server(InMemoryProxy.primary, at: 1)
    #expect(second.received == ["GET a"])
  }

  @Test func waitingClientsContinueWhenAPausedConnectionResumes() throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(5) }
    let (slow, other) = (try proxy.connect(), try proxy.connect())
    try slow.send("GET big")
    slow.setReading(false)
    let shared = try proxy.shared
    try shared.send("$10\r\nbig")
    proxy.refuse(1)
    try other.send("GET a")
    #expect(shared.received == ["GET big"])
    slow.setReading(true)
    #expect(shared.received == ["GET big", "GET a"])
  }

  @Test func rejectedSettingsAreNotRetried() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    for database in 16..<30 {
      try client.send("SELECT \(database)")
      #expect(try client.received() == "-ERR DB index is out of range\r\n")
    }
    let attempts = proxy.attempts
    proxy.advance(by: .seconds(5))
    #expect(proxy.attempts == attempts)
    #expect(proxy.worker.manager.pools.count == 1)
    #expect(client.isOpen)
  }

  /// A new one would need the login again, with a password that may have changed.
  @Test func aConnectionThatIsUsedIsNotClosedAsIdle() throws {
    let proxy = try InMemoryProxy { $0.upstream.maximumIdleTime = .seconds(5) }
    let client = try proxy.connect()
    try client.send("AUTH app secret", "GET a")
    let used = try #require(proxy.connections(to: 1).first { $0.received == ["GET a"] })
    for _ in 0..<8 {
      try used.reply("$-1\r\n")
      proxy.advance(by: .seconds(1))
      try client.send("GET a")
      #expect(used.received == ["GET a"])
    }
    try used.reply("$-1\r\n")
    proxy.advance(by: .seconds(8))
    #expect(!used.isOpen)
  }

  @Test(arguments: ["GET a", "SELECT 3"])
  func aClientWithoutAServerIsClosedAfterTheConnectTimeout(command: String) throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(5) }
    let client = try proxy.connect()
    proxy.stopServer(1)
    try client.send(command)
    proxy.advance(by: .seconds(3))
    #expect(client.isOpen)
    proxy.advance(by: .seconds(5))
    #expect(try client.received() == "")
    #expect(!client.isOpen)
  }
}
