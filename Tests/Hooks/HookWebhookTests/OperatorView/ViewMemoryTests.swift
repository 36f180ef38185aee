import Kubernetes
import Testing

@testable import HookAdmission
@testable import HookStatus
@testable import HookTestSupport

/// The operator view's event list and permit history are bounded.
@Suite struct ViewMemoryTests {
  private func event(_ pod: String) -> OperatorPage.Event {
    OperatorPage.Event(kind: .refused("lock is held"), time: 0, pod: pod, key: "demo/k")
  }

  @Test func repeatsAreCountedAndTheOldestIsEvicted() {
    let events = RecentEvents()
    for number in 0..<200 { events.add(event("pod-\(number)")) }
    #expect(events.all.count == RecentEvents.capacity)
    #expect(events.all.first?.pod == "pod-199")
    for _ in 0..<3 { events.add(event("pod-180")) }
    #expect(events.all.count == RecentEvents.capacity)
    #expect(events.all.first?.pod == "pod-180" && events.all.first?.count == 4)
  }

  @Test func eventsAreOrderedByWhenTheyHappened() {
    let events = RecentEvents()
    for time in [5, 1, 9] {
      events.add(.init(kind: .acquired, time: time, pod: "\(time)", key: ""))
    }
    #expect(events.all.map(\.time) == [9, 5, 1])
  }

  @Test func acquisitionAtAdmissionIsListedOnce() {
    let events = RecentEvents()
    events.add(.init(kind: .admitted, time: 10, pod: "web-1", key: "demo/k"))
    events.add(.init(kind: .acquired, time: 10, pod: "web-1", key: "demo/k"))
    events.add(.init(kind: .acquired, time: 11, pod: "job-1", key: "demo/k"))
    events.add(.init(kind: .acquired, time: 90, pod: "web-2", key: "demo/k"))
    #expect(events.all.map(\.pod) == ["web-2", "job-1", "web-1"])
    #expect(events.all.last?.kind == .admitted)
  }

  @Test func eachPodWithAGeneratedNameIsListed() {
    let events = RecentEvents()
    for _ in 1...3 { events.add(.init(kind: .admitted, time: 10, pod: "web-…", key: "demo/k")) }
    for pod in ["web-1", "web-2", "web-3"] {
      events.add(.init(kind: .acquired, time: 10, pod: pod, key: "demo/k"))
    }
    #expect(events.all.map(\.pod) == ["web-3", "web-2", "web-1", "web-…"])
  }

  @Test func longNamesAreNotKept() async throws {
    let name = "a" + String(repeating: "\u{301}", count: 10_000)
    let events = RecentEvents()
    events.add(event(name))
    #expect(events.all.first?.pod.utf8.count == 399)

    let webhookFixture = AdmissionFixture()
    _ = try await webhookFixture.create(Pods.pod(name: name))
    let refusal = try await webhookFixture.create(Pods.pod(name: "second")).response.denial
    #expect(try #require(refusal).message.utf8.count < 1000)
  }

  @Test func admissionsBecomeEvents() async throws {
    let webhookFixture = AdmissionFixture()
    let events = RecentEvents()
    events.add(try await webhookFixture.create(Pods.pod(name: "first")), at: 1)
    events.add(try await webhookFixture.create(Pods.pod(name: "second")), at: 2)
    #expect(events.all.map(\.pod) == ["second", "first"])
    #expect(events.all.map(\.kind) == [.refused("lock is held"), .admitted])
    #expect(events.all.first?.reason?.hasPrefix("lock already taken by Pod first") == true)
  }

  @Test func permitHistoryCoversOneHour() {
    let history = PermitHistory()
    let key = Example.key
    #expect(history.values(of: key, at: .zero).isEmpty)
    history.record(2, of: key, at: .seconds(30))
    history.record(5, of: key, at: .seconds(45))
    history.record(1, of: key, at: .seconds(59))
    history.record(3, of: key, at: .seconds(120))
    let values = history.values(of: key, at: .seconds(150))
    #expect(values.count == PermitHistory.steps)
    #expect(values.suffix(6) == [nil, 5, nil, nil, 3, nil])
    #expect(history.values(of: key, at: .seconds(8000)).allSatisfy { $0 == nil })
    history.record(4, of: key, at: .seconds(8000))
    #expect(history.values(of: key, at: .seconds(8000)).compactMap(\.self) == [4])
    history.forget(key)
    #expect(history.values(of: key, at: .seconds(8000)).isEmpty)
  }
}
