import Coordination
import HookStatus
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: actions for Pod changes")
struct PodTrackerTests {
  /// The actions that a tracker returns for these simultaneous changes.
  private func follow(
    _ tracker: inout PodTracker, _ changes: PodWatch.Change..., at now: Duration = .zero
  ) throws -> [PodTracker.Action] {
    try changes.flatMap { try tracker.apply($0, now: now) }
  }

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
    var status = WatchedPods.Report.running.status(name)
    let run: JSONValue = [
      "exitCode": 42, "message": .string(message),
      "startedAt": .string("2026-11-21T09:00:\(seconds.lowerBound)Z"),
      "finishedAt": .string("2026-11-21T09:00:\(seconds.upperBound)Z"),
    ]
    status["lastState"] = ["terminated": run]
    return status
  }

  @Test("A Pod that the kubelet terminated is released once")
  func stopped() throws {
    var tracker = try tracker()
    let running = try WatchedPods.pod()
    let stopped = try WatchedPods.stopped()
    let release = PodTracker.Action.release(try WatchedPods.managed(stopped))
    #expect(try follow(&tracker, .upserted(running)) == [])
    #expect(
      try follow(&tracker, .upserted(stopped), .upserted(stopped), .deleted(stopped)) == [release])
    #expect(tracker.count == 0)
    // The deletion may be the only event for the Pod.
    #expect(try follow(&tracker, .deleted(stopped)) == [release])
    #expect(try follow(&tracker, .listStarted, .upserted(stopped), .listFinished) == [release])
  }

  @Test("A Pod that is deleted before scheduling is released")
  func unscheduled() throws {
    var tracker = try tracker()
    let pod = try WatchedPods.unscheduled()
    let release = PodTracker.Action.release(try WatchedPods.managed(pod))
    #expect(try follow(&tracker, .upserted(pod), .deleted(pod)) == [release])
  }

  @Test("A Pod that the kubelet rejected is released")
  func refused() throws {
    var tracker = try tracker()
    let refused = try WatchedPods.refused()
    let stopped = try WatchedPods.stopped()
    #expect(
      try follow(&tracker, .upserted(refused), .upserted(refused), .deleted(refused))
        == [.release(try WatchedPods.managed(refused))])
    // The Pod has run, and the kubelet terminates it only now.
    #expect(
      try follow(&tracker, .upserted(refused), .upserted(stopped))
        == [refused, stopped].map { .release(try WatchedPods.managed($0)) })
  }

  @Test("Forced deletions, lost nodes and the garbage collector release nothing")
  func unprovenStopReleasesNothing() throws {
    let lost = try WatchedPods.pod(phase: "Failed", readiness: "ContainersNotReady")
    for last in [try WatchedPods.pod(), lost, try WatchedPods.pod(sidecar: nil, application: nil)] {
      var tracker = try tracker()
      let steps = try follow(
        &tracker, .upserted(try WatchedPods.pod()), .upserted(last), .deleted(last))
      #expect(steps == [])
      #expect(tracker.count == 0)
    }
  }

  @Test("A Pod whose deletion was not observed is not released")
  func unobservedDeletionReleasesNothing() throws {
    var tracker = try tracker()
    let kept = try WatchedPods.pod("a")
    let gone = try WatchedPods.unscheduled("b")
    #expect(try follow(&tracker, .upserted(kept), .upserted(gone)) == [])
    #expect(try follow(&tracker, .listStarted, .upserted(kept), .listFinished) == [])
    #expect(tracker.count == 1)
  }

  @Test("A waiting Pod is reported once")
  func waiting() throws {
    let pod = try WatchedPods.pod()
    var tracker = try tracker(pod)
    #expect(tracker.waiting(now: .seconds(4)) == [])
    #expect(tracker.waiting(now: .seconds(5)) == [try WatchedPods.managed(pod)])
    #expect(try tracker.explainWait(of: WatchedPods.managed(pod), role: .waiter) == .waiting)
    _ = try follow(&tracker, .upserted(pod), at: .seconds(6))
    #expect(tracker.waiting(now: .seconds(20)) == [])
  }

  @Test(
    "A Pod that stays unknown to the store is cut off, until it joins the queue",
    arguments: [HookStore.Role.absent, .claimant])
  func cutOff(role: HookStore.Role) throws {
    var tracker = try tracker(WatchedPods.pod(), WatchedPods.pod("pulling", sidecar: .unstarted))
    var kinds: [PodTracker.EventKind?] = []
    for (second, role) in [(5, role), (10, role), (15, .waiter), (20, role)] {
      for pod in tracker.waiting(now: .seconds(second)) {
        kinds.append(tracker.explainWait(of: pod, role: role))
      }
    }
    #expect(kinds == [nil, .cutOff, .waiting])
  }

  @Test("A waiting Pod is checked every minute, and reported if it is cut off later")
  func cutOffLater() throws {
    var tracker = try tracker(WatchedPods.pod())
    var kinds: [PodTracker.EventKind?] = []
    let roles: [(Int, HookStore.Role)] = [
      (5, .waiter), (64, .absent), (65, .waiter), (125, .absent), (130, .absent),
    ]
    for (second, role) in roles {
      for pod in tracker.waiting(now: .seconds(second)) {
        kinds.append(tracker.explainWait(of: pod, role: role))
      }
    }
    #expect(kinds == [.waiting, nil, nil, .cutOff])
  }

  @Test("A holder that left the store after its application failed has given way")
  func gaveWay() throws {
    let waiting = try WatchedPods.initialized(application: .crashing, isReady: false)
    var tracker = try tracker(WatchedPods.initialized(application: .crashing), waiting)
    #expect(try tracker.explainWait(of: WatchedPods.managed(waiting), role: .absent) == .gaveWay)
  }

  @Test(
    "The sidecar's readiness, or else the holder label, shows an acquisition",
    arguments: [true, false])
  func acquired(usesNativeSidecar: Bool) throws {
    let waiting = try WatchedPods.pod(usesNativeSidecar: usesNativeSidecar)
    let ready = try WatchedPods.pod(isReady: true, usesNativeSidecar: usesNativeSidecar)
    #expect(try events(waiting, waiting) == [])
    #expect(try events(waiting, ready, ready) == [.acquired])
    // The previous leader has reported it.
    #expect(try events(ready) == [])
    let standby = try WatchedPods.pod(standby: "ready", isReady: true)
    let holder = try WatchedPods.pod(standby: "ready", isReady: true, isLabeled: true)
    #expect(try events(WatchedPods.pod(standby: "ready"), standby) == [])
    #expect(try events(standby, holder, holder) == [.acquired])
  }

  @Test("Standbys are reported as waiting, but a terminating Pod is not")
  func standbys() throws {
    var tracker = try tracker(
      WatchedPods.pod("unready"), WatchedPods.pod("holder", isReady: true),
      WatchedPods.pod("ready", standby: "ready", isReady: true),
      WatchedPods.pod("terminating", isBeingDeleted: true))
    #expect(
      tracker.waiting(now: .seconds(5)).map(\.reference.name).sorted() == ["ready", "unready"])
  }

  @Test("Each loss is reported once, however many containers it stops")
  func lost() throws {
    let running = try WatchedPods.pod()
    let first = try WatchedPods.pod(others: [restarted("a", ran: 10...20)])
    let both = try WatchedPods.pod(others: [
      restarted("a", ran: 10...20), restarted("b", ran: 11...22),
    ])
    let again = try WatchedPods.pod(others: [
      restarted("a", ran: 20...40), restarted("b", ran: 23...40),
    ])
    #expect(try events(running, first, both, both) == [.lost])
    #expect(try events(running, first, both, again, again) == [.lost, .lost])
    // The previous leader has reported the first loss.
    #expect(try events(both, both, again) == [.lost])
  }

  @Test(
    "Neither an application's own exit code 42 nor another hook's loss is reported",
    arguments: ["", "fenced: revoked (\(HookIdentity.exactlyOne(variant: "b").grantDirectory))"])
  func notLost(message: String) throws {
    let pod = try WatchedPods.pod(others: [
      restarted("a", ran: 10...20, message: message)
    ])
    #expect(try events(WatchedPods.pod(), pod) == [])
  }

  @Test("Labels are maintained only when all Pods are known, and sooner for those that change")
  func labelCandidates() throws {
    let key = Example.key
    var tracker = try tracker(
      WatchedPods.pod("a", standby: "ready"), WatchedPods.pod("b", isLabeled: true),
      WatchedPods.pod("c"))
    let candidates = try #require(tracker.labelCandidates(now: .zero)[key])
    #expect(candidates.pods.map(\.reference.name).sorted() == ["a", "b"] && candidates.isChanging)
    #expect(tracker.labelCandidates(now: .seconds(60))[key]?.isChanging == false)
    let terminating = try WatchedPods.pod("a", standby: "ready", isBeingDeleted: true)
    _ = try tracker.apply(.upserted(terminating), now: .seconds(60))
    #expect(tracker.labelCandidates(now: .seconds(600))[key]?.isChanging == true)
    _ = try tracker.apply(.listStarted, now: .seconds(600))
    #expect(tracker.labelCandidates(now: .seconds(600)).isEmpty)
  }
}
