import Core
import JSON
import Logging
import TestSupport
import Testing

@testable import Kubernetes

@Suite(.timeLimit(.minutes(2))) struct InformerTests {
  private struct Unreadable: Error {}

  /// Runs an informer that keeps the UID of each Pod, and returns its changes up to `last`.
  private func run(
    _ responses: [StubAPIServer.Response], until last: String,
    _ body: (Informer<String>) async throws -> Void = { _ in }
  ) async throws -> (changes: [String], cache: [String: String]) {
    try await StubAPIServer.with(responses) { client, _ in
      let changes = Observed<[String]>([])
      let informer = Informer<String>(
        client, .pods(label: ""), time: ManualTime(mode: .skipping()),
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
      ) { pod in
        if try pod.field("spec", "broken") != nil { throw Unreadable() }
        return try pod.field("spec", "ignored") == nil ? pod.field("metadata", "uid")?.string : nil
      }
      informer.subscribe { change in
        let text =
          switch change {
          case .updated(let uid, let old): (old == nil ? "+" : "=") + uid
          case .deleted(let uid): "-" + uid
          case .listed: "listed"
          }
        changes.update { $0.append(text) }
      }
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await informer.run() }
        try await changes.first { $0.contains("listed") ? () : nil }
        try await body(informer)
        try await changes.first { $0.contains(last) ? () : nil }
        group.cancelAll()
      }
      return (changes.current, informer.objects(in: "shop"))
    }
  }

  @Test func aRelistShowsWhatWasDeletedOrReplacedMeanwhile() async throws {
    let successor = Pods.pod("b").replacing("uid-b", with: "uid-b2")
    let seen = try await run(
      [
        .json(Pods.list([Pods.pod("a"), Pods.pod("b"), Pods.pod("c")], version: 7)),
        .json(410, "{}"),
        .json(Pods.list([Pods.pod("a"), successor], version: 9)),
      ], until: "-uid-c")
    #expect(seen.changes.dropFirst(4).prefix(4) == ["=uid-a", "-uid-b", "+uid-b2", "-uid-c"])
    #expect(seen.cache == ["a": "uid-a", "b": "uid-b2"])
  }

  @Test(arguments: [(403, true), (503, false)])
  func aRefusedListIsToldFromAFailedOne(status: Int, isForbidden: Bool) async throws {
    try await StubAPIServer.with([.json(status, "{}")]) { client, _ in
      let hasFailed = Observed(false)
      let informer = Informer<String>(
        client, .pods(label: ""), time: ManualTime(),
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
        onFailure: { hasFailed.update { $0 = true } }, decode: { _ in nil })
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await informer.run() }
        try await hasFailed.first { $0 ? () : nil }
        #expect(informer.isForbidden == isForbidden)
        group.cancelAll()
      }
    }
  }

  @Test(arguments: ["broken", "ignored"])
  func anObjectThatIsNotDecodedLeavesTheCacheAndStopsNothing(field: String) async throws {
    let spec = #"{"\#(field)":true}"#
    let seen = try await run(
      [
        .json(Pods.list([Pods.pod("a"), Pods.pod("b", spec: spec)], version: 7)),
        .open([
          Pods.event("MODIFIED", Pods.pod("a", spec: spec)), Pods.event("ADDED", Pods.pod("c")),
        ]),
      ], until: "+uid-c")
    #expect(seen.changes == ["+uid-a", "listed", "-uid-a", "+uid-c"])
    #expect(seen.cache == ["c": "uid-c"])
  }

  @Test func aRelistInterruptsTheWatch() async throws {
    let seen = try await run(
      [
        .json(Pods.list([], version: 7)), .open([Pods.event("ADDED", Pods.pod("a"))]),
        .json(Pods.list([Pods.pod("b")], version: 9)),
      ], until: "listed"
    ) { informer in
      try await waitUntil("the watch runs") { informer.objects(in: "shop")["a"] != nil }
      try await informer.relist()
    }
    #expect(seen.cache == ["b": "uid-b"])
  }
}
