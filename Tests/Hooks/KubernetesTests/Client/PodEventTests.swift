import JSON
import Logging
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: reported events")
struct PodEventTests {
  private let event = PodEvent(
    ObjectReference(namespace: "shop", name: "a", uid: "uid-a"), reason: "LockLost", action: "Lose",
    severity: .warning, note: "The lock shop/x is lost.")

  @Test("Repeats are counted and reported at intervals")
  func series() {
    var deduplicator = EventDeduplicator()
    let first = deduplicator.record(event, now: .seconds(0), suffix: 0xAB)
    #expect(first == .create(name: "a.ab"))
    #expect(deduplicator.record(event, now: .seconds(1), suffix: 2) == .suppress)
    #expect(
      deduplicator.record(event, now: .seconds(31), suffix: 3) == .update(name: "a.ab", count: 3))
    #expect(deduplicator.record(event, now: .seconds(700), suffix: 4) == .create(name: "a.4"))
  }

  @Test("A namespace with a full queue neither drops nor delays the Events of another")
  func namespacesTakeTurns() async throws {
    try await StubAPIServer.with([.json(201, "{}"), .json(201, "{}")]) { client, api in
      let events = PodEventRecorder(
        client, controller: "example.com/hook", instance: "hook-1", time: ManualTime(),
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
      for _ in 0..<2000 { events.report(event) }
      events.report(
        PodEvent(
          ObjectReference(namespace: "other", name: "b", uid: "uid-b"), reason: "LockLost",
          action: "Lose", severity: .warning, note: "The lock other/x is lost."))
      let requests = try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await events.run() }
        defer { group.cancelAll() }
        return try await api.waitForRequests(2)
      }
      #expect(requests[1].line == "POST /apis/events.k8s.io/v1/namespaces/other/events")
    }
  }

  @Test("An Event is created, and its repeats update its series")
  func sendsCreateAndPatchRequests() async throws {
    let time = ManualTime(unixSeconds: 1_767_323_045, mode: .skipping())
    time.advance(by: .milliseconds(6))
    try await StubAPIServer.with([.json(201, "{}"), .json("{}")]) { client, api in
      let events = PodEventRecorder(
        client, controller: "example.com/hook", instance: "hook-1",
        time: time,
        logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
      let requests = try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await events.run() }
        events.report(event)
        _ = try await api.waitForRequests(1)
        time.advance(by: .seconds(40))
        events.report(event)
        defer { group.cancelAll() }
        return try await api.waitForRequests(2)
      }
      #expect(requests[0].line == "POST /apis/events.k8s.io/v1/namespaces/shop/events")
      let body = try JSONValue(parsing: requests[0].body)
      #expect(body["type"] == "Warning")
      #expect(body["regarding"]?["uid"] == "uid-a")
      #expect(body["eventTime"] == "2026-01-02T03:04:05.006000Z")
      let name = try #require(body["metadata"]?["name"]?.string)
      #expect(requests[1].line.hasSuffix("/events/\(name)"))
      #expect(try JSONValue(parsing: requests[1].body)["series"]?["count"] == 2)
    }
  }
}
