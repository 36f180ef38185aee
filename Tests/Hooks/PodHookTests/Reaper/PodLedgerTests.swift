import Coordination
import Kubernetes
import Testing

@testable import PodHook

@Suite("Reaper: what follows when a Pod changes")
struct PodLedgerTests {
  /// What a ledger says to these changes, which come at once.
  private func follow(
    _ ledger: inout PodLedger, _ changes: PodWatch.Change..., at now: Duration = .zero
  ) throws -> [PodLedger.Step] {
    try changes.flatMap { try ledger.take($0, now: now) }
  }

  private var ledger: PodLedger { PodLedger(WatchedPods.identity) }

  @Test("What a Pod held is freed when the kubelet has ended it, once")
  func stopped() throws {
    var ledger = ledger
    let (running, stopped) = (try WatchedPods.pod(), try WatchedPods.stopped())
    let release = PodLedger.Step.release(try WatchedPods.managed(stopped))
    #expect(try follow(&ledger, .present(running)) == [])
    #expect(
      try follow(&ledger, .present(stopped), .present(stopped), .deleted(stopped)) == [release])
    #expect(ledger.count == 0)
    // The end may be all that is seen of it.
    #expect(try follow(&ledger, .deleted(stopped)) == [release])
    #expect(try follow(&ledger, .listing, .present(stopped), .listed) == [release])
  }

  @Test("A Pod that goes before a node has it holds nothing back")
  func unbound() throws {
    var ledger = ledger
    let pod = try WatchedPods.unbound()
    let release = PodLedger.Step.release(try WatchedPods.managed(pod))
    #expect(try follow(&ledger, .present(pod), .deleted(pod)) == [release])
  }

  @Test("One that its kubelet did not take holds nothing back either")
  func refused() throws {
    var ledger = ledger
    let (refused, stopped) = (try WatchedPods.refused(), try WatchedPods.stopped())
    #expect(
      try follow(&ledger, .present(refused), .present(refused), .deleted(refused))
        == [.release(try WatchedPods.managed(refused))])
    // It ran, and is ended only now.
    #expect(
      try follow(&ledger, .present(refused), .present(stopped))
        == [refused, stopped].map { .release(try WatchedPods.managed($0)) })
  }

  @Test("Forced deletions, lost nodes and the garbage collector free nothing")
  func unproven() throws {
    let lost = try WatchedPods.pod(phase: "Failed", readiness: "ContainersNotReady")
    for last in [try WatchedPods.pod(), lost, try WatchedPods.pod(sidecar: nil, application: nil)] {
      var ledger = ledger
      let steps = try follow(
        &ledger, .present(try WatchedPods.pod()), .present(last), .deleted(last))
      #expect(steps == [])
      #expect(ledger.count == 0)
    }
  }

  @Test("Nor does a Pod whose end nobody saw")
  func vanished() throws {
    var ledger = ledger
    let (kept, gone) = (try WatchedPods.pod("a"), try WatchedPods.unbound("b"))
    #expect(try follow(&ledger, .present(kept), .present(gone)) == [])
    #expect(try follow(&ledger, .listing, .present(kept), .listed) == [])
    #expect(ledger.count == 1)
  }

  @Test("People are told of what happens, not of what had happened")
  func occurrences() throws {
    var ledger = ledger
    let closed = try WatchedPods.pod(sidecar: .running(started: false), application: .unstarted)
    let open = try WatchedPods.pod()
    let fenced = try WatchedPods.pod(
      sidecar: .running(started: false), application: .unstarted, restarts: 1)
    #expect(try follow(&ledger, .present(closed)) == [])
    #expect(
      try follow(&ledger, .present(open), .present(open))
        == [.report(try WatchedPods.managed(open), .acquired)])
    #expect(
      try follow(&ledger, .present(fenced), .present(fenced))
        == [.report(try WatchedPods.managed(fenced), .lost)])
    var other = self.ledger
    #expect(try follow(&other, .listing, .present(open), .listed) == [])
  }

  @Test("A Pod that waits is named once")
  func waiting() throws {
    var ledger = ledger
    let closed = try WatchedPods.pod(sidecar: .running(started: false), application: .unstarted)
    let ungated = try WatchedPods.pod("b", isGated: false)
    _ = try follow(&ledger, .present(closed), .present(ungated))
    #expect(ledger.waiting(now: .seconds(4)) == [])
    #expect(ledger.waiting(now: .seconds(5)) == [try WatchedPods.managed(closed)])
    _ = try follow(&ledger, .present(closed), at: .seconds(6))
    #expect(ledger.waiting(now: .seconds(20)) == [])
  }

  @Test("Only applications count that run beside another Pod behind its gate")
  func rivals() throws {
    var ledger = ledger
    let standby = try WatchedPods.pod(
      "b", sidecar: .running(started: false), application: .unstarted)
    _ = try follow(&ledger, .present(try WatchedPods.pod("a")), .present(standby))
    #expect(ledger.rivals().isEmpty)
    _ = try follow(&ledger, .present(try WatchedPods.pod("b", application: .unstarted)))
    let names = ledger.rivals().mapValues { $0.map(\.reference.name) }
    #expect(names == [Admitting.key: ["a"]])
    // Without a gate an application may run before its Pod has the lock.
    _ = try follow(&ledger, .present(try WatchedPods.pod("a", isGated: false)))
    #expect(ledger.rivals().isEmpty)
  }

  @Test("Who runs without its lock for long is found, once")
  func usurped() async throws {
    let pods = try ["a", "b"].map { try WatchedPods.managed(try WatchedPods.pod($0)) }
    var usurped = UsurpedPods()
    var found: [[String]] = []
    for second in [0, 5, 10, 15, 20, 40] {
      let pods = await usurped.find([Admitting.key: pods], now: .seconds(second)) { _ in "uid-b" }
      found.append(pods.map(\.reference.name))
    }
    #expect(found == [[], [], [], ["a"], [], []])
    // Unless it could not be dealt with.
    usurped.doubt(pods[0], now: .seconds(40))
    let again = await usurped.find([Admitting.key: pods], now: .seconds(45)) { _ in "uid-b" }
    #expect(again == [pods[0]])
    // When the store does not say who holds the lock, time starts anew.
    usurped = UsurpedPods()
    found = []
    for (second, owner) in [(0, "uid-b"), (10, nil), (20, "uid-b"), (30, "uid-b"), (35, "uid-b")] {
      let pods = await usurped.find([Admitting.key: pods], now: .seconds(second)) { _ in owner }
      found.append(pods.map(\.reference.name))
    }
    #expect(found == [[], [], [], [], ["a"]])
  }
}
