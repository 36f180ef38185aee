import NIOCore
import Redis
import Testing

@testable import RedisCommands

@Suite struct CommandTableTests {
  @Test func namesAreFoundInAnyCase() {
    let table = CommandTable.builtIn
    for name in ["get", "GET", "gEt"] { #expect(table[name].name == "get") }
    #expect(table["GEORADIUSBYMEMBER_RO"].isRead)
    #expect(table["zrevrangebyscore"].isRead)
  }

  @Test(arguments: ["", "nosuch", "ge", "gett", "averyveryverylongnamethatnocommandhas"])
  func unknownCommandsGoToThePrimary(name: String) {
    #expect(CommandTable.builtIn[name] === CommandInfo.unknown)
  }

  /// Redis may read these as the command before the zero byte, which must not run on a shared
  /// connection.
  @Test(arguments: ["multi", "quit", "select", "subscribe", "post"])
  func aZeroByteEndsTheCommandName(name: String) {
    let table = CommandTable.builtIn
    #expect(table[name] !== CommandInfo.unknown)
    #expect(table[name + "\0"] === table[name])
    #expect(table[name + "\0 and more than any name has"] === table[name])
  }

  @Test(arguments: [
    "getex", "getdel", "sort", "georadius", "georadiusbymember", "eval", "evalsha", "fcall",
    "xreadgroup", "bitfield", "set", "evalsha_ro", "scan", "hscan", "touch", "spop", "publish",
  ])
  func writesAndServerLocalCommandsAreNotReads(name: String) {
    #expect(!CommandTable.builtIn[name].isRead)
  }

  @Test func theTableIsBuiltFromTheCommandReply() throws {
    func command(_ name: String, _ flags: String...) -> RESPValue {
      .array([
        .bulkString(ByteBuffer(string: name)), 2, .array(flags.map { .simpleString($0) }), 1, 1, 1,
      ])
    }
    let table = try #require(
      CommandTable(
        reply: .array([
          command("get", "readonly", "fast"), command("json.get", "readonly"),
          command("BLPOP", "write", "blocking"), command("multi", "noscript"),
          command("scan", "readonly"), command("odd", "readonly", "write"),
        ])))
    #expect(table["JSON.GET"].isRead)
    #expect(table["blpop"].kind == .blocking)
    #expect(table["multi"].kind == .transaction(.multi))
    #expect(!table["scan"].isRead)
    #expect(!table["odd"].isRead)
    #expect(table["set"] === CommandInfo.unknown)
    #expect(!table.supportsSetInfo)
    #expect(CommandTable(reply: .simpleError("NOPERM")) == nil)
  }

  @Test func argumentsCanBeInspected() {
    let arguments = CommandArguments(
      ByteBuffer(string: "*4\r\n$5\r\nXREAD\r\n$5\r\nblock\r\n$1\r\n0\r\n$0\r\n\r\n"))
    #expect(arguments.count == 4)
    #expect(arguments.contains("BLOCK"))
    #expect(arguments[3] == "")
    #expect(arguments[4] == nil)
  }

  /// Redis 6.2 has no `blocking` flag.
  @Test func blockingCommandsAreRecognizedWithoutTheFlag() throws {
    func command(_ name: String, category: String) -> RESPValue {
      .array([
        .bulkString(ByteBuffer(string: name)), -3, .array([.simpleString("write")]), 1, -2, 1,
        .array([.simpleString("@write"), .simpleString(category)]),
      ])
    }
    let table = try #require(
      CommandTable(
        reply: .array([
          command("blpop", category: "@slow"), command("bxpop", category: "@blocking"),
          command("lpop", category: "@list"),
        ])))
    #expect(table["blpop"].kind == .blocking)
    #expect(table["bxpop"].kind == .blocking)
    #expect(table["lpop"].kind == .plain)
    #expect(table["host:"].kind == .httpRequest)
    #expect(table["POST"].kind == .httpRequest)
  }
}
