import NIOCore
import Testing

@testable import RedisProxy

/// Connections that belong to one client until it disconnects or sends `RESET`.
@Suite struct TunnelTests {
  private static let subscribed = "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"

  private func subscribe(_ proxy: InMemoryProxy) throws -> (InMemoryClient, InMemoryServer) {
    let client = try proxy.connect()
    try client.send("SUBSCRIBE c")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    try dedicated.reply(Self.subscribed)
    #expect(try client.received() == Self.subscribed)
    return (client, dedicated)
  }

  @Test func repliesAreRelayedHoweverTheyAreSplit() throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try subscribe(proxy)
    let message = "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$8\r\n+RESET\r\n\r\n"
    for end in 0...message.utf8.count {
      try dedicated.send(String(message.prefix(end)))
      try dedicated.send(String(message.dropFirst(end)))
    }
    var replies = ""
    while true {
      let more = try client.received()
      if more.isEmpty { break }
      replies += more
    }
    #expect(replies == String(repeating: message, count: message.utf8.count + 1))
    #expect(dedicated.isOpen)
  }

  @Test(arguments: [1, 4, 8])
  func resetEndsTheTunnel(cut: Int) throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try subscribe(proxy)
    try client.send("PING", "RESET", "GET a")
    #expect(dedicated.received == ["PING", "RESET"])
    try dedicated.reply("*2\r\n$4\r\npong\r\n$0\r\n\r\n")
    #expect(dedicated.isOpen)
    #expect(try proxy.shared.received == [])
    let reply = "+RESET\r\n"
    try dedicated.send(String(reply.prefix(cut)))
    try dedicated.send(String(reply.dropFirst(cut)))
    #expect(try client.received() == "*2\r\n$4\r\npong\r\n$0\r\n\r\n+RESET\r\n")
    #expect(!dedicated.isOpen)
    try #require(proxy.shared.received == ["GET a"])
    try proxy.shared.reply("$-1\r\n")
    #expect(try client.received() == "$-1\r\n")
  }

  @Test func aRefusedResetKeepsTheTunnel() throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try subscribe(proxy)
    try client.send("RESET")
    try client.send("GET a")
    #expect(dedicated.received == ["RESET"])
    let error = "-NOPERM User app has no permissions to run the 'reset' command\r\n"
    try dedicated.reply(error)
    proxy.run()
    #expect(dedicated.received == ["GET a"])
    #expect(try client.received() == error)
    try client.send("RESET x")
    try client.send("GET b")
    #expect(dedicated.received == ["GET a", "RESET x", "GET b"])
  }

  @Test func anErrorBeforeTheReplyToAResetIsNotItsRefusal() throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try subscribe(proxy)
    try client.send("GET x", "RESET", "GET a")
    #expect(dedicated.received == ["GET x", "RESET"])
    try dedicated.reply("-ERR Can't execute 'get': only (P|S)SUBSCRIBE / PING / QUIT\r\n")
    #expect(dedicated.isOpen)
    #expect(dedicated.received == ["RESET"])
    try dedicated.reply("+RESET\r\n")
    proxy.run()
    #expect(!dedicated.isOpen)
    #expect(try proxy.shared.received == ["GET a"])
  }

  @Test func aDisconnectBeforeTheReplyClosesTheClient() throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try subscribe(proxy)
    try client.send("RESET")
    dedicated.channel.close(promise: nil)
    proxy.run()
    #expect(!client.isOpen)
    #expect(proxy.worker.registry.clientCount == 0)
  }

  @Test(arguments: ["CLIENT REPLY OFF", "CLIENT REPLY SKIP"])
  func theReplyModeIsPassedToTheServer(command: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.send(command, "CLIENT NO-EVICT ON")
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    #expect(dedicated.received == [command, "CLIENT NO-EVICT ON"])
  }

  @Test func largeCommandsAreStreamed() throws {
    let proxy = try InMemoryProxy()
    let (client, dedicated) = try subscribe(proxy)
    let large = InMemoryClient.encode(["PING", String(repeating: "x", count: 300_000)])
    try client.write(String(large.prefix(200_000)))
    #expect(dedicated.partial > 100_000)
    try client.write(String(large.dropFirst(200_000)) + InMemoryClient.encode(["PING"]))
    #expect(dedicated.received.count == 2)
  }
}
