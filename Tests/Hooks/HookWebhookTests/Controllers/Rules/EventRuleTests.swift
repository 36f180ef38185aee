import Coordination
import GrantFile
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct EventRuleTests {
  @Test(arguments: [SupervisorDirectory.hiddenMessage, "the application's own"])
  func aSupervisorThatItsSidecarCannotSeeIsReportedOnce(message: String) throws {
    let pod = try ManagedPod.running {
      var status = WatchedPods.Report.crashing.status("app")
      status["lastState"] = ["terminated": ["exitCode": 44, "message": .string(message)]]
      $0["status"]?["containerStatuses"] = [status]
    }
    var runner = RuleRunner(EventRule(), [pod])
    let expected = message == SupervisorDirectory.hiddenMessage ? ["a hiddenFromSidecar"] : []
    #expect(runner.decide() + runner.decide(at: 60) == expected)
  }

  /// The Events that a new leader reports for these states of a Pod.
  private func events(_ pods: KubernetesPod...) throws -> [String] {
    var runner = RuleRunner(EventRule())
    return try pods.flatMap {
      runner.view.pods = [try ManagedPod($0)]
      return runner.decide()
    }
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

  static let waits: [(KeyRecord?, [String])] = [
    (KeyRecord(held: ["b"], waiting: ["a"]), ["5: a waiting"]),
    (KeyRecord(held: ["b"]), ["10: a cutOff", "15: a cutOff"]),
    (KeyRecord(held: [], claimed: ["a"]), ["10: a cutOff", "15: a cutOff"]),
    (KeyRecord(held: ["a"]), []), (nil, []),
  ]

  @Test(arguments: waits)
  func theStoreExplainsAWait(record: KeyRecord?, expected: [String]) throws {
    var runner = RuleRunner(EventRule(), [try .running(holds: false)])
    runner.record = record
    #expect(runner.run(until: 19) == expected)
  }

  @Test func theCauseOfACutOffIsLookedUpOnce() throws {
    var runner = RuleRunner(EventRule(), try (0..<20).map { try .running("p\($0)", holds: false) })
    runner.hasObsoleteCA = true
    #expect(runner.run(until: 10).count { $0.hasSuffix("obsoleteCA") } == 20)
    _ = runner.run(until: 60)
    #expect(runner.lookups.count == 20)
  }

  @Test func aLossIsReportedEvenIfThePodIsDeletedAtOnce() throws {
    var runner = RuleRunner(EventRule(), [try ManagedPod(WatchedPods.pod())])
    runner.decide()
    runner.view.pods = []
    runner.view.deletedPods = [
      try ManagedPod(WatchedPods.pod(others: [restarted("a", ran: 10...20)]))
    ]
    #expect(runner.decide() == ["app-0 lost"])
  }

  @Test(arguments: [true, false])
  func aLossThatAContainerShowsOnlyLaterIsReportedOnceAndInTime(isReadyFirst: Bool) throws {
    func pod(isReady: Bool, fences: Int) throws -> ManagedPod {
      try .running(holds: isReady) { pod in
        pod["spec"]?["containers"] = [
          ["name": "app", "command": [.string(WatchedPods.identity.supervisorPath)]]
        ]
        guard fences > 0 else { return }
        pod["status"]?["containerStatuses"] = [restarted("app", ran: fences * 10...fences * 10 + 5)]
      }
    }
    var runner = RuleRunner(EventRule(), [try pod(isReady: true, fences: 0)])
    runner.record = KeyRecord(held: ["b"], waiting: ["a"])
    runner.decide()
    for fences in 0..<2 {
      let start = runner.view.now.components.seconds
      runner.view.pods = [try pod(isReady: false, fences: fences)]
      #expect(
        runner.run(until: Double(start + 100)) == [
          "\(start + 5): a lost", "\(start + 5): a waiting",
        ])
      runner.view.pods = [
        try pod(isReady: isReadyFirst, fences: isReadyFirst ? fences : fences + 1)
      ]
      let first = runner.decide()
      runner.view.pods = [try pod(isReady: true, fences: fences + 1)]
      #expect(first + runner.decide() == ["a acquired"])
    }
  }

  @Test func aWaitingPodIsCheckedEveryMinuteAndReportedEveryHalfHour() throws {
    var runner = RuleRunner(EventRule(), [try .running(holds: false)])
    runner.record = KeyRecord(held: ["b"], waiting: ["a"])
    #expect(runner.run(until: 1810) == ["5: a waiting", "1805: a waiting"])
    #expect(runner.queries == Array(repeating: .record(allowsCached: true), count: 31))
    runner.record = KeyRecord(held: ["b"])
    #expect(runner.run(until: 1870) == ["1870: a cutOff"])
    runner.record = KeyRecord(held: ["b"], waiting: ["a"])
    #expect(runner.run(until: 1880) == ["1875: a waiting"])
  }

  @Test func onlyARunningSidecarOfAPodThatStaysWaits() throws {
    var runner = RuleRunner(
      EventRule(),
      try [
        .running("unready", holds: false), .running("ready", holds: false, isStandbyReady: true),
        .running("holder"), .running("terminating", holds: false, isBeingDeleted: true),
        .running("deferred", holds: false, condition: .deferred),
        ManagedPod(WatchedPods.pod("pulling", sidecar: .unstarted)),
      ])
    runner.record = KeyRecord(held: ["holder"], waiting: ["unready", "ready"])
    #expect(runner.run(until: 30) == ["5: unready waiting", "5: ready waiting"])
  }

  @Test func aHolderThatLeftTheStoreAfterItsApplicationFailedHasGivenWay() throws {
    var runner = RuleRunner(
      EventRule(), [try ManagedPod(WatchedPods.initialized(application: .crashing))])
    runner.decide()
    runner.view.pods = [
      try ManagedPod(WatchedPods.initialized(application: .crashing, isReady: false))
    ]
    #expect(runner.run(until: 30) == ["5: app-0 gaveWay"])
  }

  @Test(arguments: [true, false])
  func theSidecarsReadinessOrElseTheHolderLabelShowsAnAcquisition(usesNativeSidecar: Bool) throws {
    let waiting = try WatchedPods.pod(usesNativeSidecar: usesNativeSidecar)
    let ready = try WatchedPods.pod(isReady: true, usesNativeSidecar: usesNativeSidecar)
    #expect(try events(waiting, waiting) == [])
    #expect(try events(waiting, ready, ready) == ["app-0 acquired"])
    // The previous leader has reported it.
    #expect(try events(ready) == [])
    let standby = try WatchedPods.pod(standby: "ready", isReady: true)
    let holder = try WatchedPods.pod(standby: "ready", isReady: true, isLabeled: true)
    #expect(try events(WatchedPods.pod(standby: "ready"), standby) == [])
    #expect(try events(standby, holder, holder) == ["app-0 acquired"])
  }

  @Test func eachLossIsReportedOnceHoweverManyContainersItStops() throws {
    let running = try WatchedPods.pod()
    let first = try WatchedPods.pod(others: [restarted("a", ran: 10...20)])
    let both = try WatchedPods.pod(others: [
      restarted("a", ran: 10...20), restarted("b", ran: 11...22),
    ])
    let again = try WatchedPods.pod(others: [
      restarted("a", ran: 20...40), restarted("b", ran: 23...40),
    ])
    #expect(try events(running, first, both, both) == ["app-0 lost"])
    #expect(try events(running, first, both, again, again) == ["app-0 lost", "app-0 lost"])
    // The previous leader has reported the first loss.
    #expect(try events(both, both, again) == ["app-0 lost"])
  }

  @Test(arguments: [
    "", "fenced: revoked (\(HookIdentity.exactlyOne(variant: "b").grantDirectory))",
  ])
  func neitherAnApplicationsOwnExitCodeNorAnotherHooksLossIsReported(message: String) throws {
    let pod = try WatchedPods.pod(others: [restarted("a", ran: 10...20, message: message)])
    #expect(try events(WatchedPods.pod(), pod) == [])
  }
}
