import JSON
import TestSupport
import Testing

@testable import Kubernetes

@Suite struct ListSplitterTests {
  private func value(depth: Int, _ random: inout SeededRandom) -> JSONValue {
    func text(_ random: inout SeededRandom) -> String {
      String(
        (0..<Int.random(in: 0...6, using: &random)).compactMap { _ in
          #"{}[],:"\é<"#.randomElement(using: &random)
        })
    }
    let count = Int.random(in: 0...3, using: &random)
    switch Int.random(in: depth > 0 ? 0...2 : 0...0, using: &random) {
    case 0: return .string(text(&random))
    case 1: return .array((0..<count).map { _ in value(depth: depth - 1, &random) })
    default: return [text(&random): value(depth: depth - 1, &random)]
    }
  }

  @Test(arguments: 0..<100 as Range<UInt64>)
  func anyPageInAnyChunksGivesItsObjects(seed: UInt64) throws {
    var random = SeededRandom(seed: seed)
    let items: [JSONValue] = (0..<seed % 5).map { _ in ["items": value(depth: 4, &random)] }
    let metadata: JSONValue = ["resourceVersion": "7", "continue": #"a"]}"#]
    let page: JSONValue =
      seed % 2 == 0
      ? ["metadata": metadata, "items": .array(items)]
      : ["items": .array(items), "metadata": metadata]
    var splitter = ListSplitter(limit: 1 << 20)
    var rest = page.encoded[...]
    var found: [[UInt8]] = []
    while !rest.isEmpty {
      let count = Int.random(in: 1...20, using: &random)
      found += try splitter.append(rest.prefix(count))
      rest = rest.dropFirst(count)
    }
    #expect(found == items.map(\.encoded))
    #expect(try splitter.finish() == ("7", #"a"]}"#))
  }

  @Test func aPageThatIsCutAnywhereIsMalformed() throws {
    let page = Array(Pods.list([Pods.pod("a"), Pods.pod("b")], version: 7).utf8)
    for count in page.indices {
      var splitter = ListSplitter(limit: 1 << 20)
      _ = try splitter.append(page.prefix(count))
      #expect(throws: KubernetesError.self) { try splitter.finish() }
    }
  }

  @Test func theLimitAppliesToEachObjectAndNotToThePage() throws {
    var splitter = ListSplitter(limit: 200)
    #expect(
      try splitter.append(Pods.list((0..<100).map { Pods.pod("\($0)") }, version: 7).utf8).count
        == 100)
    splitter = ListSplitter(limit: 200)
    let large = Pods.list([Pods.pod(String(repeating: "a", count: 200))], version: 7)
    #expect(
      #expect(throws: KubernetesError.self) { try splitter.append(large.utf8) }?.kind == .tooLarge)
  }

  @Test func aLargeObjectDoesNotShrinkThePages() async throws {
    let large = Pods.pod("a", spec: #"{"text":"\#(String(repeating: "x", count: 400_000))"}"#)
    let pages: [StubAPIServer.Response] = [
      .json(Pods.list([large, Pods.pod("b")], version: 7, next: "more")),
      .json(Pods.list([Pods.pod("c")], version: 7)),
    ]
    try await StubAPIServer.with(pages) { client, api in
      var names: [String?] = []
      _ = try await client.list(.pods(label: "")) {
        names.append(try? $0.field("metadata", "name")?.string)
      }
      #expect(names == ["a", "b", "c"])
      #expect(api.requests.map { $0.line.contains("limit=100") } == [true, true])
    }
  }
}
