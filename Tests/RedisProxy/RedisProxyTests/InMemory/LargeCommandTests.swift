import NIOCore
import Testing

@testable import RedisProxy
@testable import RedisUpstream

/// Commands that are too large to buffer. Their boundaries must never be guessed.
@Suite struct LargeCommandTests {
  private func start(of command: String) -> String {
    let words = command.split(separator: " ")
    return "*\(words.count + 1)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
      + "$200000\r\n" + String(repeating: "x", count: 70_000)
  }

  private var end: String { String(repeating: "x", count: 130_000) + "\r\n" }

  @Test(arguments: ["EXEC", "DISCARD", "UNWATCH", "GET", "BLPOP", "MULTI", "WATCH", "XREAD"])
  func aLargeCommandUsesADedicatedConnection(name: String) throws {
    let proxy = try InMemoryProxy()
    let (large, other) = (try proxy.connect(), try proxy.connect())
    try large.write(start(of: name))
    let shared = try proxy.shared
    try other.send("GET secret")
    #expect(shared.received == ["GET secret"])
    #expect(shared.partial == 0)
    try shared.reply("$2\r\nme\r\n")
    #expect(try other.received() == "$2\r\nme\r\n")
    #expect(try large.received() == "")
    try large.write(end)
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    #expect(dedicated.received.count == 1)
    try dedicated.reply("-ERR wrong number of arguments\r\n")
    #expect(try large.received() == "-ERR wrong number of arguments\r\n")
  }

  /// Redis reads `yes` followed by a zero byte and anything else as `yes`.
  @Test(arguments: [("SCRIPT LOAD", true), ("SCRIPT DEBUG", false), ("SCRIPT", false)])
  func aScriptDebugConnectionIsNotReused(command: String, isUsedAgain: Bool) throws {
    let proxy = try InMemoryProxy()
    let (large, other) = (try proxy.connect(), try proxy.connect())
    try large.write(start(of: command))
    try large.write(end)
    let dedicated = try proxy.server(InMemoryProxy.primary, at: 1)
    try dedicated.reply("+OK\r\n")
    #expect(try large.received() == "+OK\r\n")
    try other.send("BLPOP q 0")
    #expect(dedicated.received == (isUsedAgain ? ["BLPOP q 0"] : []))
  }

  @Test(arguments: ["REPLCONF", "SYNC", "HELLO", "CLIENT", "POST"])
  func aRefusedLargeCommandGetsOneErrorAndCloses(name: String) throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    try client.write(start(of: name))
    let replies = try client.received()
    #expect(replies.split(separator: "\r\n").count == (name == "POST" ? 0 : 1), "\(replies)")
    #expect(!client.isOpen)
  }

  /// The values of a list that cannot be sent must not become commands.
  @Test func aLargeCommandWithoutAConnectionIsNotSplit() throws {
    let proxy = try InMemoryProxy { $0.upstream.connectTimeout = .seconds(1) }
    let client = try proxy.connect()
    proxy.stopServer(1)
    let many = InMemoryClient.encode(
      ["RPUSH", "l"] + Array(repeating: "INCR pwned", count: 20_000))
    try client.write(String(many.prefix(CommandBuffer.limit + 1)))
    proxy.advance(by: .seconds(3))
    #expect(try client.received() == "")
    #expect(!client.isOpen)
    proxy.startServer(1)
    proxy.advance(by: .seconds(5))
    #expect(try proxy.shared.received == [])
  }

  @Test func anOversizedNameIsRefused() throws {
    let proxy = try InMemoryProxy()
    let client = try proxy.connect()
    let head = "*1\r\n$200000\r\n"
    try client.write(head + String(repeating: "x", count: CommandBuffer.limit - head.utf8.count))
    #expect(try client.received() == "-ERR Protocol error: too big bulk count string\r\n")
    #expect(!client.isOpen)
  }
}
