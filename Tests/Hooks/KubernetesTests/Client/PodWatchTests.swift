import Core
import Logging
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: watching Pods")
struct PodWatchTests {
  private typealias Response = StubAPIServer.Response
  private let time = ManualTime(mode: .skipping())

  /// Returns the changes up to `last`, and the requests that produced them.
  private func runWatch(
    _ responses: [Response], until last: String, count: Int = 1
  ) async throws -> (changes: [String], requests: [String]) {
    try await StubAPIServer.with(responses) { client, api in
      let changes = Observed<[String]>([])
      let time = time
      let watch = Reflector(
        client: client, selector: .pods(label: "managed=true"), time: time,
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
        decode: KubernetesPod.init(decoding:))
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask {
          try await watch.run { change in
            let text = Self.text(change)
            changes.update { $0.append(text) }
          }
        }
        _ = try await changes.first { seen in
          seen.count { $0 == last } >= count ? true : nil
        }
        group.cancelAll()
      }
      return (changes.current, api.requests.map(\.line))
    }
  }

  private static func text(_ change: Reflector<KubernetesPod>.Change) -> String {
    switch change {
    case .listStarted: "listing"
    case .listFinished: "listed"
    case .upserted(let pod): "+\(pod.reference.name)"
    case .deleted(let pod): "-\(pod.reference.name)"
    }
  }

  @Test("Pages form one list, and the watch starts from its version")
  func listsPagesThenWatches() async throws {
    let seen = try await runWatch(
      [
        .json(Pods.list([Pods.pod("a"), Pods.pod("b")], version: 7, next: "more/1")),
        .json(Pods.list([Pods.pod("c")], version: 7)),
        .open([
          Pods.event("ADDED", Pods.pod("d", version: 8)),
          Pods.event("DELETED", Pods.pod("a", version: 9)),
        ]),
      ], until: "-a")
    #expect(seen.changes == ["listing", "+a", "+b", "+c", "listed", "+d", "-a"])
    #expect(seen.requests[0] == "GET /api/v1/pods?limit=100&labelSelector=managed%3Dtrue")
    #expect(seen.requests[1].contains("continue=more%2F1"))
    #expect(seen.requests[2].contains("watch=1&allowWatchBookmarks=true&resourceVersion=7&"))
    #expect(time.pauses.isEmpty)
  }

  @Test("A watch resumes from the last version, including a bookmark's")
  func resumesFromBookmarks() async throws {
    let seen = try await runWatch(
      [
        .json(Pods.list([], version: 7)), .watch([Pods.bookmark(20)]),
        .watch([Pods.event("MODIFIED", Pods.pod("a", version: 31))]),
        .open([Pods.event("DELETED", Pods.pod("a", version: 40))]),
      ], until: "-a")
    #expect(seen.changes == ["listing", "listed", "+a", "-a"])
    #expect(seen.requests[2].contains("resourceVersion=20&"))
    #expect(seen.requests[3].contains("resourceVersion=31&"))
    #expect(time.pauses.isEmpty)
  }

  @Test(
    "An expired version causes a relist",
    arguments: [
      StubAPIServer.Response.json(410, #"{"code":410,"message":"too old resource version"}"#),
      .watch([Pods.event("ERROR", #"{"code":410,"message":"too old resource version"}"#)]),
    ])
  func relistsAfterExpiry(_ expiry: StubAPIServer.Response) async throws {
    let seen = try await runWatch(
      [
        .json(Pods.list([Pods.pod("a")], version: 7)), expiry,
        .json(Pods.list([Pods.pod("b")], version: 90)),
      ], until: "listed", count: 2)
    #expect(seen.changes == ["listing", "+a", "listed", "listing", "+b", "listed"])
  }

  @Test("An unavailable server is retried with backoff from the same version")
  func unavailableServer() async throws {
    let seen = try await runWatch(
      [
        // A request that fails on a reused connection is retried once immediately.
        .json(Pods.list([], version: 7)), .nothing, .nothing, .json(429, "{}"), .watch([]),
        .open([Pods.event("ADDED", Pods.pod("a", version: 8))]),
      ], until: "+a")
    #expect(seen.changes == ["listing", "listed", "+a"])
    #expect(seen.requests.dropFirst().allSatisfy { $0.contains("resourceVersion=7&") })
    let sleeps = time.pauses
    #expect(sleeps.count >= 3)
    for (number, delay) in sleeps.prefix(3).enumerated() {
      let base = Duration.milliseconds(800 << number)
      #expect(delay >= base && delay <= base * 2, "\(delay)")
    }
  }

  @Test func itIsCurrentOnlyWhileAWatchIsOpen() async throws {
    let responses: [Response] = [
      .json(Pods.list([], version: 7)), .watch([Pods.event("ADDED", Pods.pod("a", version: 8))]),
      .json(429, "{}"), .open([Pods.event("ADDED", Pods.pod("b", version: 9))]),
    ]
    try await StubAPIServer.with(responses) { client, _ in
      let seen = Observed<[String]>([])
      let isCurrent = Observed<@Sendable () -> Bool>({ true })
      let watch = Reflector(
        client: client, selector: .pods(label: "managed=true"), time: time,
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
        onFailure: { _ in seen.update { $0.append("failed \(isCurrent.current())") } },
        decode: KubernetesPod.init(decoding:))
      isCurrent.update { $0 = { watch.isCurrent } }
      async let _ = watch.run { change in
        seen.update { $0.append("\(Self.text(change)) \(watch.isCurrent)") }
      }
      let found = try await seen.first { $0.count == 5 ? $0 : nil }
      #expect(found == ["listing false", "listed false", "+a true", "failed false", "+b true"])
    }
  }

  @Test("A list that fails midway restarts")
  func restartsAFailedList() async throws {
    let seen = try await runWatch(
      [
        .json(Pods.list([Pods.pod("a")], version: 7, next: "x")), .json(500, "no JSON"),
        .json(Pods.list([Pods.pod("a")], version: 8)),
      ], until: "listed")
    #expect(seen.changes == ["listing", "+a", "listing", "+a", "listed"])
    #expect(time.pauses.count == 1)
  }
}
