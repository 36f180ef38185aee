import Coordination
import Kubernetes
import Testing

@testable import PodHook

@Suite("Reaper: actions for Pod changes")
struct PodTrackerTests {
  /// The actions that a tracker returns for these simultaneous changes.
  private func follow(
    _ tracker: inout PodTracker, _ changes: PodWatch.Change..., at now: Duration = .zero
  ) throws -> [PodTracker.Action] {
    try changes.flatMap { try tracker.apply($0, now: now) }
  }

  private var tracker: PodTracker { PodTracker(WatchedPods.identity) }

  @Test("A Pod that the kubelet terminated is released once")
  func stopped() throws {
    var tracker = tracker
    let (running, stopped) = (try WatchedPods.pod(), try WatchedPods.stopped())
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
    var tracker = tracker
    let pod = try WatchedPods.unscheduled()
    let release = PodTracker.Action.release(try WatchedPods.managed(pod))
    #expect(try follow(&tracker, .upserted(pod), .deleted(pod)) == [release])
  }

  @Test("A Pod that the kubelet rejected is released")
  func refused() throws {
    var tracker = tracker
    let (refused, stopped) = (try WatchedPods.refused(), try WatchedPods.stopped())
    #expect(
      try follow(&tracker, .upserted(refused), .upserted(refused), .deleted(refused))
        == [.release(try WatchedPods.managed(refused))])
    // It ran, and is ended only now.
    #expect(
      try follow(&tracker, .upserted(refused), .upserted(stopped))
        == [refused, stopped].map { .release(try WatchedPods.managed($0)) })
  }

  @Test("Forced deletions, lost nodes and the garbage collector release nothing")
  func unproven() throws {
    let lost = try WatchedPods.pod(phase: "Failed", readiness: "ContainersNotReady")
    for last in [try WatchedPods.pod(), lost, try WatchedPods.pod(sidecar: nil, application: nil)] {
      var tracker = tracker
      let steps = try follow(
        &tracker, .upserted(try WatchedPods.pod()), .upserted(last), .deleted(last))
      #expect(steps == [])
      #expect(tracker.count == 0)
    }
  }

  @Test("A Pod whose deletion was not observed is not released")
  func vanished() throws {
    var tracker = tracker
    let (kept, gone) = (try WatchedPods.pod("a"), try WatchedPods.unscheduled("b"))
    #expect(try follow(&tracker, .upserted(kept), .upserted(gone)) == [])
    #expect(try follow(&tracker, .listStarted, .upserted(kept), .listFinished) == [])
    #expect(tracker.count == 1)
  }

  @Test("Events are reported only for observed changes")
  func occurrences() throws {
    var tracker = tracker
    let closed = try WatchedPods.pod(sidecar: .running(started: false), application: .unstarted)
    let open = try WatchedPods.pod()
    let fenced = try WatchedPods.pod(
      sidecar: .running(started: false), application: .unstarted, restarts: 1)
    #expect(try follow(&tracker, .upserted(closed)) == [])
    #expect(
      try follow(&tracker, .upserted(open), .upserted(open))
        == [.report(try WatchedPods.managed(open), .acquired)])
    #expect(
      try follow(&tracker, .upserted(fenced), .upserted(fenced))
        == [.report(try WatchedPods.managed(fenced), .lost)])
    var other = self.tracker
    #expect(try follow(&other, .listStarted, .upserted(open), .listFinished) == [])
  }

  @Test("A waiting Pod is reported once")
  func waiting() throws {
    var tracker = tracker
    let closed = try WatchedPods.pod(sidecar: .running(started: false), application: .unstarted)
    let ungated = try WatchedPods.pod("b", usesNativeSidecar: false)
    _ = try follow(&tracker, .upserted(closed), .upserted(ungated))
    #expect(tracker.waiting(now: .seconds(4)) == [])
    #expect(tracker.waiting(now: .seconds(5)) == [try WatchedPods.managed(closed)])
    _ = try follow(&tracker, .upserted(closed), at: .seconds(6))
    #expect(tracker.waiting(now: .seconds(20)) == [])
  }

  @Test("Only applications that run beside another started Pod are contenders")
  func contenders() throws {
    var tracker = tracker
    let standby = try WatchedPods.pod(
      "b", sidecar: .running(started: false), application: .unstarted)
    _ = try follow(&tracker, .upserted(try WatchedPods.pod("a")), .upserted(standby))
    #expect(tracker.contenders().isEmpty)
    _ = try follow(&tracker, .upserted(try WatchedPods.pod("b", application: .unstarted)))
    let names = tracker.contenders().mapValues { $0.map(\.reference.name) }
    #expect(names == [AdmissionFixture.key: ["a"]])
    // Without a gate an application may run before its Pod has the lock.
    _ = try follow(&tracker, .upserted(try WatchedPods.pod("a", usesNativeSidecar: false)))
    #expect(tracker.contenders().isEmpty)
  }

  @Test("A Pod that runs without its lock for too long is found once")
  func usurped() async throws {
    let pods = try ["a", "b"].map { try WatchedPods.managed(try WatchedPods.pod($0)) }
    var usurped = UsurpedPodDetector()
    var found: [[String]] = []
    for second in [0, 5, 10, 15, 20, 40] {
      let pods = await usurped.find([AdmissionFixture.key: pods], now: .seconds(second)) { _ in
        "uid-b"
      }
      found.append(pods.map(\.reference.name))
    }
    #expect(found == [[], [], [], ["a"], [], []])
    // Unless a recheck was requested.
    usurped.recheck(pods[0], now: .seconds(40))
    let again = await usurped.find([AdmissionFixture.key: pods], now: .seconds(45)) { _ in "uid-b" }
    #expect(again == [pods[0]])
    // The grace period restarts when the holder is unknown.
    usurped = UsurpedPodDetector()
    found = []
    for (second, owner) in [(0, "uid-b"), (10, nil), (20, "uid-b"), (30, "uid-b"), (35, "uid-b")] {
      let pods = await usurped.find([AdmissionFixture.key: pods], now: .seconds(second)) { _ in
        owner
      }
      found.append(pods.map(\.reference.name))
    }
    #expect(found == [[], [], [], [], ["a"]])
  }
}
