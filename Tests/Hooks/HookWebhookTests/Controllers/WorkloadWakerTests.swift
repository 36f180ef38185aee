import Kubernetes
import Synchronization
import TestSupport
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct WorkloadWakerTests {
  /// Records the wakes. A workload whose name begins with `large` has 2 MiB.
  private final class Server: Sendable {
    let woken = Mutex<[String]>([])
  }

  private let time = ManualTime()
  private let server = Server()
  private let waker: WorkloadWaker

  init() {
    waker = WorkloadWaker(time: time) { [server] workload in
      server.woken.withLock { $0.append(workload.name) }
      return workload.name.hasPrefix("large") ? 2 << 20 : 0
    }
  }

  private func add(_ names: String..., in namespace: String = "a") {
    for name in names {
      waker.add(WorkloadReference("Job/\(name)", in: namespace))
      time.advance(by: .milliseconds(1))
    }
  }

  @Test func aLargeWorkloadDelaysOnlyItsOwnNamespace() async {
    add("large", "small")
    add("other", in: "b")
    #expect(await waker.wakeNext(in: "a") == time.now + .seconds(2))
    #expect(await waker.wakeNext(in: "a") == time.now + .seconds(2))
    _ = await waker.wakeNext(in: "b")
    #expect(server.woken.withLock { $0 } == ["large", "other"])
  }

  @Test func workloadsTakeTurnsHoweverOftenTheyAreAdded() async {
    for _ in 0..<4 {
      add("large-1", "large-2", "small")
      _ = await waker.wakeNext(in: "a")
      time.advance(by: .seconds(2))
    }
    #expect(server.woken.withLock { $0 } == ["large-1", "large-2", "small", "large-1"])
  }

  @Test func aNamespaceWithoutWakesIsNotDueAgain() async {
    add("small")
    _ = await waker.wakeNext(in: "a")
    #expect(await waker.wakeNext(in: "a") == nil)
  }
}
