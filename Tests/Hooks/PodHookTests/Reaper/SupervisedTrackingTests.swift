import Coordination
import JSON
import Kubernetes
import Testing

@testable import PodHook

@Suite("Reaper: supervised Pods")
struct SupervisedTrackingTests {
  /// The Events that a new leader reports for these states of a Pod.
  private func events(_ pods: KubernetesPod...) throws -> [PodTracker.EventKind] {
    var tracker = PodTracker(WatchedPods.identity)
    return try pods.flatMap { try tracker.apply(.upserted($0), now: .zero) }.compactMap {
      if case .report(_, let kind) = $0 { kind } else { nil }
    }
  }

  private func tracker(_ pods: KubernetesPod...) throws -> PodTracker {
    var tracker = PodTracker(WatchedPods.identity)
    for pod in pods { _ = try tracker.apply(.upserted(pod), now: .zero) }
    return tracker
  }

  /// The status of a container whose previous run lasted for these seconds, from 10 to 59.
  private func restarted(
    _ name: String, ran seconds: ClosedRange<Int>, message: String = WatchedPods.fencedMessage
  ) -> JSONValue {
    var status = WatchedPods.Report.running(started: true).status(name)
    let run: JSONValue = [
      "exitCode": 42, "message": .string(message),
      "startedAt": .string("2026-11-21T09:00:\(seconds.lowerBound)Z"),
      "finishedAt": .string("2026-11-21T09:00:\(seconds.upperBound)Z"),
    ]
    status["lastState"] = ["terminated": run]
    return status
  }

  @Test("A waiting Pod is never usurped, although its containers run")
  func neverUsurped() throws {
    let (holder, waiting) = (
      try WatchedPods.supervised("a", isReady: true), try WatchedPods.supervised("b")
    )
    #expect(try tracker(holder, waiting).contenders().isEmpty)
    #expect(try !WatchedPods.managed(waiting).needsLock)
    // A Pod with another fence can still be usurped by a supervised one.
    let contenders = try tracker(holder, WatchedPods.pod("c")).contenders()
    #expect(contenders.values.flatMap { $0.map(\.reference.name) } == ["c"])
  }

  @Test("The sidecar's readiness, or else the holder label, shows an acquisition")
  func acquired() throws {
    let waiting = try WatchedPods.supervised()
    #expect(try events(waiting, waiting) == [])
    #expect(try events(waiting, WatchedPods.supervised(isReady: true)) == [.acquired])
    let standby = try WatchedPods.supervised(standby: "ready", isReady: true)
    let holder = try WatchedPods.supervised(standby: "ready", isReady: true, isLabeled: true)
    #expect(try events(WatchedPods.supervised(standby: "ready"), standby) == [])
    #expect(try events(standby, holder, holder) == [.acquired])
  }

  @Test("Standbys are reported as waiting, but a terminating Pod is not")
  func waiting() throws {
    var tracker = try tracker(
      WatchedPods.supervised("unready"), WatchedPods.supervised("holder", isReady: true),
      WatchedPods.supervised("ready", standby: "ready", isReady: true),
      WatchedPods.supervised("terminating", isBeingDeleted: true))
    #expect(
      tracker.waiting(now: .seconds(5)).map(\.reference.name).sorted() == ["ready", "unready"])
  }

  @Test("Each loss is reported once, however many containers it stops")
  func lost() throws {
    let running = try WatchedPods.supervised()
    let first = try WatchedPods.supervised(containers: [restarted("a", ran: 10...20)])
    let both = try WatchedPods.supervised(containers: [
      restarted("a", ran: 10...20), restarted("b", ran: 11...22),
    ])
    let again = try WatchedPods.supervised(containers: [
      restarted("a", ran: 20...40), restarted("b", ran: 23...40),
    ])
    #expect(try events(running, first, both, both) == [.lost])
    #expect(try events(running, first, both, again, again) == [.lost, .lost])
    // The previous leader has reported the first loss.
    #expect(try events(both, both, again) == [.lost])
  }

  @Test(
    "Neither an application's own exit code 42 nor another hook's loss is reported",
    arguments: ["", "fenced: revoked (\(HookIdentity.exactlyOne(variant: "b").leaseDirectory))"])
  func notLost(message: String) throws {
    let pod = try WatchedPods.supervised(containers: [
      restarted("a", ran: 10...20, message: message)
    ])
    #expect(try events(WatchedPods.supervised(), pod) == [])
  }

  @Test("Labels are maintained only when all Pods are known, and sooner for those that change")
  func labelCandidates() throws {
    let key = AdmissionFixture.key
    var tracker = try tracker(
      WatchedPods.supervised("a", standby: "ready"), WatchedPods.supervised("b", isLabeled: true),
      WatchedPods.supervised("c"))
    let candidates = try #require(tracker.labelCandidates(now: .zero)[key])
    #expect(candidates.pods.map(\.reference.name).sorted() == ["a", "b"] && candidates.isChanging)
    #expect(tracker.labelCandidates(now: .seconds(60))[key]?.isChanging == false)
    let terminating = try WatchedPods.supervised("a", standby: "ready", isBeingDeleted: true)
    _ = try tracker.apply(.upserted(terminating), now: .seconds(60))
    #expect(tracker.labelCandidates(now: .seconds(600))[key]?.isChanging == true)
    _ = try tracker.apply(.listStarted, now: .seconds(600))
    #expect(tracker.labelCandidates(now: .seconds(600)).isEmpty)
  }
}
