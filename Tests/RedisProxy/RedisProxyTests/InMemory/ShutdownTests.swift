import NIOCore
import Testing

@testable import RedisProxy

/// After a half-close or during a shutdown, received commands still run and nothing leaks.
@Suite struct ShutdownTests {
  @Test func allReceivedCommandsRun() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("INCR a", "SELECT 0", "INCR a")
    client.closeInput()
    let shared = try proxy.shared
    try shared.reply(":1\r\n")
    #expect(try client.received() == ":1\r\n+OK\r\n")
    #expect(shared.received == ["INCR a"])
    try shared.reply(":2\r\n")
    #expect(try client.received() == ":2\r\n")
    #expect(!client.isOpen)
  }

  @Test(arguments: [true, false])
  func aLongPipelineRunsToItsEnd(isDraining: Bool) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.write(String(repeating: InMemoryClient.encode(["INCR", "a"]), count: 4000))
    if isDraining { proxy.worker.drain() } else { client.closeInput() }
    let shared = try proxy.shared
    var replies = 0
    while client.isOpen, !shared.received.isEmpty {
      for _ in shared.received { try shared.reply(":1\r\n") }
      replies += try client.received().split(separator: "\r\n").count
    }
    #expect(replies == 4000)
    #expect(!client.isOpen)
  }

  @Test(arguments: [true, false])
  func aBlockingCommandDoesNotStartForAClosingClient(hasCommandBefore: Bool) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    if hasCommandBefore { try client.send("INCR n", "BLPOP q 0") } else { proxy.stopServer(1) }
    if !hasCommandBefore { try client.send("BLPOP q 0") }
    client.closeInput()
    if !hasCommandBefore { proxy.startServer(1) }
    proxy.advance(by: .seconds(3))
    if hasCommandBefore {
      try proxy.shared.reply(":1\r\n")
      #expect(try client.received() == ":1\r\n")
    }
    #expect(!client.isOpen)
    for server in proxy.connections(to: 1) { #expect(server.received.isEmpty) }
    #expect(proxy.worker.registry.clientCount == 0)
  }

  @Test(arguments: ["BLPOP q 0", "SUBSCRIBE c", "WAIT 1 0", "XREAD BLOCK 0 STREAMS s $"])
  func aBlockedCommandEndsWithItsClient(command: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send(command)
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    client.closeInput()
    #expect(!client.isOpen)
    #expect(!dedicated.isOpen)
  }

  @Test func aBlockedCommandAfterWatchEndsWithItsClient() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("WATCH k")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    try dedicated.reply("+OK\r\n")
    try client.send("BLPOP q 0")
    client.closeInput()
    #expect(!client.isOpen)
    #expect(!dedicated.isOpen)
  }

  @Test func aReceivedTransactionRuns() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("MULTI", "BLPOP q 0", "EXEC")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    client.closeInput()
    for reply in ["+OK\r\n", "+QUEUED\r\n", "*1\r\n*-1\r\n"] { try dedicated.reply(reply) }
    #expect(try client.received() == "+OK\r\n+QUEUED\r\n*1\r\n*-1\r\n")
    #expect(!client.isOpen)
  }

  @Test(arguments: [
    "*2\r\n$3\r\nGE",
    "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$200000\r\n" + String(repeating: "x", count: 70_000),
  ])
  func aPartialCommandHoldsNoResources(half: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("MULTI")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    try dedicated.reply("+OK\r\n")
    try client.write(half)
    client.closeInput()
    #expect(!client.isOpen)
    #expect(!dedicated.isOpen)
    #expect(proxy.worker.registry.clientCount == 0)
  }

  @Test func aCompleteLargeCommandGetsItsReply() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.write(
      InMemoryClient.encode(["SET", "a", String(repeating: "x", count: 300_000)])
        + InMemoryClient.encode(["INCR", "n"]))
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    client.closeInput()
    try dedicated.reply("+OK\r\n")
    #expect(try client.received() == "+OK\r\n")
    try proxy.shared.reply(":1\r\n")
    #expect(try client.received() == ":1\r\n")
    #expect(!client.isOpen)
  }

  @Test func aLargeCommandCanFinishDuringShutdown() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    let large = InMemoryClient.encode(["SET", "a", String(repeating: "x", count: 300_000)])
    try client.write(String(large.prefix(100_000)))
    proxy.worker.drain()
    #expect(client.isOpen)
    try client.write(String(large.dropFirst(100_000)))
    try proxy.server(InMemoryProxy.primary, at: 1).reply("+OK\r\n")
    #expect(try client.received() == "+OK\r\n")
    #expect(!client.isOpen)
  }

  @Test func aClientThatConnectsDuringShutdownIsNotCounted() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("INCR a")
    proxy.worker.drain()
    let late = try proxy.connect()
    #expect(!late.isOpen)
    #expect(proxy.worker.registry.clientCount == 1)
    try proxy.shared.reply(":1\r\n")
    #expect(try client.received() == ":1\r\n")
    #expect(proxy.worker.registry.clientCount == 0)
  }

  @Test func noCommandRunsAfterQuit() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send("INCR a", "QUIT", "INCR a")
    try client.send("INCR a")
    #expect(try proxy.shared.received == ["INCR a"])
    try proxy.shared.reply(":1\r\n")
    #expect(try client.received() == ":1\r\n+OK\r\n")
    #expect(!client.isOpen)
  }
}
