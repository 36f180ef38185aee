import HookStatus
import Coordination
import Core
import Kubernetes
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: release latency and retries", .timeLimit(.minutes(2)))
struct ReleaseQueueTests {
  private let time = ManualTime()
  private let store: ScriptedStore
  private let done = Observed<[String]>([])

  init() { store = ScriptedStore(time: time) }

  /// Runs `body` while the queue runs. `gone` names the Pods that the API server does not have.
  private func withRunningQueue(
    gone: [String] = [], _ body: (ReleaseQueue) async throws -> Void
  ) async throws {
    let done = done
    let stopped = ReleaseQueue(
      .locks(store), isGone: { gone.contains($0.reference.name) }, time: time,
      logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    ) { pod, wasHolding in
      done.update { $0.append("\(pod.reference.name) \(wasHolding)") }
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { try await stopped.run() }
      defer { group.cancelAll() }
      try await body(stopped)
    }
  }

  /// Waits for the next sleep and ends it.
  private func wake() async {
    await time.settle()
    if let alarm = time.nextAlarm { time.advance(to: alarm) }
  }

  private func acquire(_ pod: String) async throws -> Token {
    let result = try await store.memory.acquire(
      Example.key, as: Holder(pod: pod, since: 0), ttl: .seconds(3600),
      deadline: time.now + .seconds(1))
    guard case .granted(let grant) = result else { throw CancellationError() }
    return grant.token
  }

  @Test("A lock is free within a second after its Pod's end")
  func inTime() async throws {
    let pod = try WatchedPods.managed(try WatchedPods.stopped(claim: try await acquire("app-0")))
    try await withRunningQueue { stopped in
      let start = time.now
      stopped.add(pod)
      await wake()
      let first = try await done.first { $0.first }
      #expect(first == "app-0 true")
      #expect(time.now - start < .seconds(1))
    }
    #expect(try await store.owner(Example.key) == nil)
  }

  @Test("A failed release is retried")
  func again() async throws {
    let pod = try WatchedPods.managed(try WatchedPods.stopped(claim: try await acquire("app-0")))
    store.script.fail([.inspect])
    try await withRunningQueue { stopped in
      stopped.add(pod)
      await time.step(3)
      #expect(done.current == [])
      store.script.recover()
      for _ in 0..<2 { await wake() }
      let freed = try await done.first { $0.first }
      #expect(freed == "app-0 true")
    }
  }

  @Test("A Pod that only lost its label keeps its claim")
  func relabelled() async throws {
    let claim = try await acquire("a")
    let pods = try ["a", "b"].map {
      try WatchedPods.managed(try WatchedPods.unscheduled($0, claim: claim))
    }
    try await withRunningQueue(gone: ["b"]) { stopped in
      stopped.add(pods[0])
      await wake()
      stopped.add(pods[1])
      await wake()
      let freed = try await done.first { $0.first }
      #expect(freed == "b true")
    }
  }
}
