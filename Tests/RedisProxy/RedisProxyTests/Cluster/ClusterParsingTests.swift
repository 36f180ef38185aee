import NIOCore
import Redis
import TestSupport
import Testing

@testable import RedisCommands
@testable import RedisProxy
@testable import RedisTopology
@testable import RedisUpstream

@Suite struct ClusterParsingTests {
  private struct UnexpectedPlan: Error {}

  private let sender = NodeAddress(host: "seed", port: 1)

  private func command(_ words: [String]) -> ClusterCommand {
    let bytes = RESPCommand(words[0], arguments: words.dropFirst().map { .string($0) }).encoded
    return ClusterCommand(bytes, entry: CommandTable.builtIn[words[0]])
  }

  private func map(secondPort: Int64 = 2) -> SlotMap {
    SlotMap(
      slots: [[0, 99, ["", 1], ["::1", 3]], [100, 16_383, ["b", .integer(secondPort)]]],
      nodes: "x ::1:4@5,new master - 0 0 7 connected\ny 10.0.0.1:6@7 master,fail - 0 0 3 down\n",
      from: sender)
  }

  @Test func membersIncludeEmptyNodesButNotFailedOnes() {
    #expect(
      Set(map().members.map(\.description)) == ["seed:1", "[::1]:3", "b:2", "[::1]:4", "new:4"])
    #expect(map().epoch == 7)
    #expect(map().firstSlots == [0, 100])
  }

  @Test(arguments: [
    ("EVAL s 2 a b c", "a b"), ("EVAL s -1 a", ""), ("ZUNIONSTORE d 1 a WEIGHTS 2", "d a"),
    ("XREADGROUP GROUP streams c STREAMS a b 0 0", "a b"), ("XREAD COUNT 1", ""),
    ("OBJECT ENCODING a", "a"), ("BLMPOP 0 9 a", "a"), ("PUBLISH a b", ""),
  ])
  func findsKeysThatDependOnTheArguments(text: String, keys: String) {
    let found = command(text.split(separator: " ").map(String.init)).keys
    #expect(found.map { String(buffer: $0) }.joined(separator: " ") == keys)
  }

  private func keys(of text: String, search: RESPValue, keys: RESPValue) -> [String] {
    let spec: RESPValue = ["begin_search", ["spec", search], "find_keys", ["spec", keys]]
    let table = CommandTable(reply: [["new", -1, [], 0, 0, 0, [], [], [spec], []]])
    let bytes = RESPCommand("new", arguments: text.split(separator: " ").map { .string("\($0)") })
    return table?["new"].keys(in: CommandArguments(bytes.encoded)).map(String.init(buffer:)) ?? []
  }

  @Test func findsTheKeysOfANewCommandFromItsSpecification() {
    let counted: RESPValue = ["keynumidx", 0, "firstkey", 1, "keystep", 2]
    #expect(keys(of: "x 2 a 1 b 2 NX", search: ["index", 2], keys: counted) == ["a", "b"])
    let half: RESPValue = ["lastkey", -1, "keystep", 1, "limit", 2]
    let forward: RESPValue = ["keyword", "FROM", "startfrom", 2]
    #expect(keys(of: "from x from a b 1 2", search: forward, keys: half) == ["a", "b"])
    let single: RESPValue = ["lastkey", 0, "keystep", 1, "limit", 0]
    #expect(keys(of: "x from a from b", search: forward, keys: single) == ["a", "b"])
    let rest: RESPValue = ["lastkey", -1, "keystep", 1, "limit", 0]
    let backward: RESPValue = ["keyword", "KEYS", "startfrom", -2]
    #expect(keys(of: "keys x keys a keys", search: backward, keys: rest) == ["a", "keys"])
  }

  @Test func randomSpecificationsFindOnlyArguments() {
    var random = SeededRandom(seed: 1)
    let numbers: [Int64] = [.min, -3, -1, 0, 1, 2, 7, .max]
    func number() -> RESPValue { .integer(numbers.randomElement(using: &random) ?? 0) }
    for round in 0..<2000 {
      let found = keys(
        of: "2 k -1 2147483647 k 3",
        search: round % 2 == 0 ? ["index", number()] : ["keyword", "k", "startfrom", number()],
        keys: round % 3 == 0
          ? ["lastkey", number(), "keystep", number(), "limit", number()]
          : ["keynumidx", number(), "firstkey", number(), "keystep", number()])
      #expect(found.count <= 6)
      #expect(!found.contains("new"))
    }
  }

  @Test func scanStartsAgainAfterAFailover() throws {
    func step(_ cursor: String, _ map: SlotMap) throws -> (slot: Int, next: String) {
      guard
        case .split(let parts, let merge) = ClusterPlan(
          command(["SCAN", cursor]), map: map, scripts: KeySearches())
      else { return (-1, "") }
      return (parts[0].slot, try #require(merge([["0", []]]).array?.first?.string))
    }
    let cursor = try step("0", map()).next
    #expect(try step(cursor, map()) == (100, "0"))
    #expect(try step(cursor, map(secondPort: 9)).slot == 0)
  }

  @Test(arguments: 0..<42)
  func aCursorSurvivesADouble(bits: Int) throws {
    func plan(_ cursor: String) -> ClusterPlan {
      ClusterPlan(command(["SCAN", cursor]), map: map(), scripts: KeySearches())
    }
    let nodeCursor = String(max(1, (1 << bits) - 1))
    guard case .split(_, let merge) = plan("0") else { throw UnexpectedPlan() }
    let text = try #require(
      merge([[.bulkString(ByteBuffer(string: nodeCursor)), []]]).array?.first?.string)
    guard case .split(let parts, _) = plan(String(UInt64(try #require(Double(text))))) else {
      throw UnexpectedPlan()
    }
    #expect(CommandArguments(parts[0].bytes)[1] == nodeCursor)
  }

  @Test(arguments: [
    ("__keyspace@0__:k", true), ("__subkeyspace@0__:*", true), ("__notyetinvented@*", true),
    ("*", true),
    ("*:hset", true), ("_?k*", true), ("[_]_*", true), (#"\_*"#, true), ("__key*", true),
    ("app:*", false),
    ("_a*", false), ("__asgi__*", false), ("__Booksleeve_MasterChanged", false), ("__", false),
    ("", false),
  ])
  func aPatternIsRefusedIfItCanMatchANotification(pattern: String, isRefused: Bool) {
    #expect(
      ClusterSubscriber.mayGetNotifications(ByteBuffer(string: pattern), isPattern: true)
        == isRefused)
  }

  @Test func randomRepliesNameOnlyValidSlotsAndPorts() {
    var random = SeededRandom(seed: 1)
    let numbers: [Int64] = [.min, -1, 0, 1, 16_383, 16_384, 65_536, .max]
    func number() -> Int64 { numbers.randomElement(using: &random) ?? 0 }
    func truncated(_ values: [RESPValue]) -> RESPValue {
      .array(Array(values.prefix(Int.random(in: 0...9, using: &random))))
    }
    for _ in 0..<500 {
      let node = truncated(["h", .integer(number())])
      let line = "id h:\(number())@1,n master - 0 0 \(number()) connected"
      let map = SlotMap(
        slots: [truncated([.integer(number()), .integer(number()), node, node])],
        nodes: String(line.filter { _ in Int.random(in: 0..<20, using: &random) > 0 }), from: sender
      )
      #expect(map.members.allSatisfy { (1...65_535).contains($0.port) })
      let slot = number()
      let port = number()
      let redirection = Redirection(ByteBuffer(error: "MOVED \(slot) :\(port)"), from: sender)
      #expect((redirection != nil) == ((0..<16_384).contains(slot) && (1..<65_536).contains(port)))
    }
  }

  @Test func repliesAreWholeHoweverTheyAreSplit() throws {
    let replies = ["+OK\r\n", "*2\r\n$4\r\n\r\n\r\n\r\n:1\r\n", "$0\r\n\r\n", "%1\r\n_\r\n*-1\r\n"]
    for length in 1...50 {
      var stream = ByteBuffer(string: replies.joined())
      var assembler = ReplyAssembler(limit: 100)
      var found: [ByteBuffer] = []
      while let piece = stream.readSlice(length: max(1, min(length, stream.readableBytes))) {
        found += try assembler.append(piece)
      }
      #expect(found.map { String(buffer: $0) } == replies)
    }
  }
}
