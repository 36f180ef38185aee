import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite("Rollouts: the key goes to a revision that works")
struct WorkingRevisionTests {
  private typealias Revision = Deployments.Revision

  private static let first = Revision(number: 1, replicas: 1)
  private static let second = Revision(number: 2, replicas: 1)

  /// Revision 2 has failed, and `old` has the key.
  private func fallenBack(to old: ManagedPod) throws -> RuleRunner<RolloutRule> {
    let new = try ManagedPod.withExporter(2, "new", crashed: "app", condition: .withdrawn)
    var runner = RuleRunner(RolloutRule(), [old, new])
    try runner.deploy(Self.first, Self.second)
    runner.failures = ["web-2/2"]
    runner.record = KeyRecord(held: ["old"])
    return runner
  }

  /// Both revisions have failed at second 15, and `new` has the key.
  private func bothFailed() throws -> RuleRunner<RolloutRule> {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isDown: true))
    _ = runner.run(until: 15)
    runner.view.pods = try [
      .withExporter(1, "old", crashed: "app", condition: .withdrawn),
      .withExporter(2, "new", crashed: "app", isDown: true),
    ]
    runner.record = KeyRecord(held: ["new"])
    return runner
  }

  @Test(arguments: [false, true])
  func noOldPodTakesTheKeyBetweenNewPodsThatNeedItOnlyToStart(hasCrashed: Bool) throws {
    let new = try ManagedPod.ofRevision(2, "new", hasCrashed: hasCrashed) { pod in
      let identity = WatchedPods.identity
      let arguments = pod.container(identity.containerName)?["args"]?.words ?? []
      pod["spec"]?["containers"] = [["name": "app"]]
      pod["spec"]?["initContainers"] = [
        [
          "name": .string(identity.containerName),
          "args": .words(arguments + ["--init-only", "true"]),
        ],
        ["name": "migrate", "command": [.string(identity.supervisorPath)]],
      ]
      pod["status"]?["initContainerStatuses"] = [
        WatchedPods.Report.running.status(identity.containerName),
        ["name": "migrate", "state": ["terminated": ["exitCode": 0]]],
      ]
      var app = WatchedPods.Report.running.status("app")
      app["ready"] = false
      if hasCrashed { app["lastState"] = ["terminated": ["exitCode": 1]] }
      pod["status"]?["containerStatuses"] = [app]
    }
    #expect(new.need == .over)
    var runner = RuleRunner(RolloutRule(), try [.ofRevision(1, "old"), new])
    try runner.deploy(Self.first, Self.second)
    runner.record = KeyRecord(held: [])
    #expect(runner.steps(until: 0.5).contains("0: old is withdrawn") == !hasCrashed)
  }

  @Test func nothingFallsBackToARevisionThatWasNeverAvailable() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .ofRevision(1, "old", isGated: true), .withExporter(2, "new", crashed: "app", isDown: true),
      ])
    try runner.deploy(Revision(number: 1, replicas: 1, availableAs: .some(nil)), Self.second)
    runner.record = KeyRecord(held: ["new"])
    #expect(runner.steps(until: 600) == [])
    #expect(runner.rule.holds.pods == ["uid-old"])
  }

  @Test func aStandbyOrAPlaceholderMakesNoRevisionAvailable() throws {
    for pod in try [
      ManagedPod.standby(1, "a"), .ofRevision(1, "a", isReady: true, isPlaceholder: true),
    ] {
      var runner = RuleRunner(RolloutRule(), [pod])
      try runner.deploy(Revision(number: 1, replicas: 1, available: 1, availableAs: .some(nil)))
      #expect(runner.decide() == [])
    }
  }

  @Test func aLabelThatCannotBeWrittenIsRepeatedAndRemembered() throws {
    let unlabeled = Revision(number: 1, replicas: 1, available: 1, availableAs: .some(nil))
    var runner = RuleRunner(RolloutRule(), [try .ofRevision(1, "old", isReady: true)])
    try runner.deploy(unlabeled)
    #expect(runner.steps(until: 7) == [0, 2, 6].map { "\($0): mark web-1 as 1" })
    try runner.deploy(Revision(number: 1, replicas: 1, availableAs: .some(nil)), Self.second)
    runner.view.pods = [try .withExporter(2, "new", crashed: "app", isDown: true)]
    runner.record = KeyRecord(held: ["new"], since: -60)
    #expect(runner.steps(until: 7) == ["7: web RevisionFailed", "7: new is withdrawn"])
  }

  @Test func theFallbackIsTheRevisionThatWasAvailableLast() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .ofRevision(2, "proven", isGated: true), .ofRevision(1, "undone", isGated: true),
        .withExporter(4, "new", crashed: "app", isDown: true),
      ])
    try runner.deploy(
      Revision(number: 2, replicas: 1, availableAs: 2),
      Revision(number: 3, replicas: 1, availableAs: 1, restores: 1),
      Revision(number: 4, replicas: 1))
    runner.record = KeyRecord(held: ["new"])
    _ = runner.run(until: 15)
    #expect(runner.problem.contains("--to-revision=2"))
    #expect(runner.rule.holds.pods == ["uid-new", "uid-undone"])
  }

  @Test func anAvailableRevisionIsNeverStoppedForASecondTry() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isReady: true))
    try runner.deploy(Revision(number: 1, replicas: 1, available: 1), Self.second)
    #expect(runner.steps(until: 1000) == ["0: web RevisionFailed"])
  }

  @Test func theLogsOfAFailedPodAreNamedOnlyWhileItExists() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isReady: true))
    try runner.deploy(Revision(number: 1, replicas: 1, available: 1), Self.second)
    _ = runner.run(until: 1)
    #expect(runner.problem.contains("kubectl logs --previous new -c app"))
    runner.view.pods[1] = try .ofRevision(2, "next", isGated: true)
    _ = runner.run(until: 2 + Double(PodReport.repeatInterval.components.seconds))
    #expect(runner.problem.contains("crashed before it was available"))
    #expect(!runner.problem.contains("kubectl logs"))
  }

  @Test func aFallbackThatIsStillStartingKeepsTheKey() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app"))
    #expect(runner.steps(until: 1000) == ["0: web RevisionFailed"])
  }

  @Test func aFallbackOnAnUnreadyNodeHasNotFailed() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isDown: true))
    runner.view.unreadyNodes = ["node-1"]
    #expect(runner.steps(until: 1000) == ["0: web RevisionFailed"])
  }

  @Test func ifBothFailTheCurrentTemplateGetsTheKey() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isDown: true))
    #expect(
      runner.steps(until: 15) == [
        "0: web RevisionFailed", "15: old is withdrawn", "15: new is normal",
        "15: web FallbackFailed",
      ])
    #expect(runner.problem.hasPrefix("Revisions 2 and 1 both fail"))
    #expect(runner.problem.contains("ConfigMap settings"))
  }

  @Test(arguments: [true, false])
  func aFallbackThatCannotStartHasFailedToo(hasPod: Bool) throws {
    let report = WatchedPods.Report.waiting("CreateContainerConfigError")
    var runner = try fallenBack(
      to: .ofRevision(1, "old", application: report, condition: .deferred))
    if !hasPod { runner.view.pods.removeFirst() }
    runner.record = KeyRecord(held: [])
    runner.warning = "configmap not found"
    #expect(runner.steps(until: 15).suffix(2) == ["15: new is normal", "15: web FallbackFailed"])
    #expect(runner.problem.hasSuffix("Revision 1 cannot start: configmap not found."))
  }

  @Test(arguments: [true, false])
  func theCurrentTemplateThenKeepsRestarting(isLeaderNew: Bool) throws {
    var runner = try bothFailed()
    if isLeaderNew { runner.rule = RolloutRule() }
    #expect(runner.steps(until: 314) == (isLeaderNew ? ["15: web FallbackFailed"] : []))
  }

  @Test(arguments: [false, true])
  func theOldRevisionHasFailedIfTheOtherHookHoldsItBackAfterACrash(hasOtherKey: Bool) throws {
    let old = try ManagedPod.withExporter(1, "old", crashed: "app") { pod in
      var other = WatchedPods.Report.running.status("at-least-semaphore-pod-sidecar")
      other["ready"] = .bool(hasOtherKey)
      let own = pod["status"]?["initContainerStatuses"]?.array ?? []
      pod["status"]?["initContainerStatuses"] = .array(own + [other])
    }
    var runner = try fallenBack(to: old)
    #expect(runner.steps(until: 15).contains("15: old is withdrawn") == !hasOtherKey)
  }

  private static func withdrawByOtherHook(_ pod: inout JSONValue) {
    let label = HookIdentity.atLeastSemaphore(variant: "blue").conditionLabel
    pod["metadata"]?["labels"]?[label] = "withdrawn"
  }

  @Test func bothHaveFailedOnceTheOtherHookSaysSo() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", edit: Self.withdrawByOtherHook))
    #expect(
      Set(runner.steps(until: 0)).isSuperset(of: ["0: old is withdrawn", "0: new is normal"]))
    #expect(runner.problem.hasPrefix("Revisions 2 and 1 both fail"))
  }

  @Test func aFreshPodGetsItsTryOnceTheOtherHookHoldsTheNewOneBack() throws {
    var runner = try bothFailed()
    runner.view.pods = try [.ofRevision(1, "fresh"), .withExporter(2, "new")]
    #expect(runner.steps(until: 20) == [])
    runner.view.pods[1] = try .withExporter(2, "new", edit: Self.withdrawByOtherHook)
    #expect(runner.steps(until: 20) == ["20: new is withdrawn"])
  }

  @Test func aNewPodThatHasFailedForTheOtherHookCannotKeepTheKey() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [.ofRevision(1, "old"), .withExporter(2, "new", edit: Self.withdrawByOtherHook)])
    try runner.deploy(Self.first, Self.second)
    runner.record = KeyRecord(held: ["new"], waiting: ["old"])
    #expect(runner.steps(until: 15) == ["15: web RevisionFailed", "15: new is withdrawn"])
  }

  @Test func theOldRevisionGetsAFreshPodEveryFiveMinutes() throws {
    var runner = try bothFailed()
    #expect(runner.steps(until: 315) == ["315: delete old"])
    runner.view.pods[0] = try .ofRevision(1, "fresh", isGated: true)
    #expect(runner.steps(until: 320) == [])
    #expect(runner.rule.holds.pods == [])
    runner.view.pods[0] = try .ofRevision(1, "fresh", condition: .deferred)
    #expect(runner.steps(until: 320) == ["320: new is withdrawn"])
    #expect(runner.problem.hasPrefix("Revisions 2 and 1 both fail"))
  }

  @Test(arguments: [(1, 316), (29, 344), (30, 55)])
  func onlyAFallbackThatHasWorkedIsTriedAgainSoon(availableFor: Int, retryAt: Int) throws {
    var runner = try fallenBack(to: .withExporter(1, "old", isReady: true))
    try runner.deploy(Revision(number: 1, replicas: 1, available: 1), Self.second)
    _ = runner.run(until: Double(availableFor))
    runner.view.pods[0] = try .withExporter(1, "old", crashed: "app", isDown: true)
    try runner.deploy(Self.first, Self.second)
    _ = runner.run(until: Double(availableFor + 15))
    runner.view.pods = try [
      .withExporter(1, "old", crashed: "app", condition: .withdrawn),
      .withExporter(2, "new", crashed: "app", isDown: true),
    ]
    runner.record = KeyRecord(held: ["new"])
    #expect(runner.steps(until: Double(retryAt)) == ["\(retryAt): delete old"])
  }

  @Test func theProblemNamesTheOldRevisionThatHasTheKey() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .standby(1, "first", holds: true), .standby(2, "second"),
        .withExporter(3, "new", crashed: "app", condition: .withdrawn),
      ])
    try runner.deploy(Self.first, Self.second, Revision(number: 3, replicas: 1))
    runner.failures = ["web-3/3"]
    runner.record = KeyRecord(held: ["first"])
    runner.decide()
    #expect(runner.problem.contains("--to-revision=1"))
  }

  @Test func thatTryInterruptsNoStartOfTheCurrentTemplate() throws {
    var runner = try bothFailed()
    runner.view.pods[1] = try .withExporter(2, "new", crashed: "app")
    #expect(runner.steps(until: 1000) == [])
  }

  @Test func theProblemEndsOnceTheCurrentTemplateIsAvailable() throws {
    var runner = try bothFailed()
    runner.view.pods[1] = try .withExporter(2, "new", crashed: "app", isReady: true)
    try runner.deploy(Self.first, Revision(number: 2, replicas: 1, available: 1))
    runner.decide()
    #expect(runner.problem == "")
  }

  @Test(arguments: [true, false])
  func aRollbackReplacesThePodThatHasCrashedAndStopsTheRelease(isLeaderNew: Bool) throws {
    var runner = try bothFailed()
    if isLeaderNew { runner.rule = RolloutRule() }
    try runner.deploy(Self.second, Revision(number: 3, replicas: 1, availableAs: 1, restores: 1))
    #expect(runner.decide(at: 20) == ["new is withdrawn", "delete old"])
  }

  @Test func aRollbackAlsoReplacesAStandbyThatHasCrashed() throws {
    var runner = try fallenBack(to: .standby(1, "old", holds: true))
    let spare = try ManagedPod.ofRevision(1, "spare", isReady: true, hasCrashed: true) {
      $0["metadata"]?["annotations"]?[WatchedPods.identity.standbyAnnotation] = "ready"
    }
    runner.view.pods.append(spare)
    runner.decide()
    try runner.deploy(Self.second, Revision(number: 3, replicas: 2, available: 2, restores: 1))
    #expect(runner.decide(at: 5) == ["delete spare"])
  }

  @Test func aRollbackWaitsForNoRestartDelayOfTheHolder() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isDown: true))
    _ = runner.run(until: 5)
    try runner.deploy(Self.second, Revision(number: 3, replicas: 1, availableAs: 1, restores: 1))
    #expect(runner.steps(until: 5) == ["5: delete old"])
  }

  @Test func aRollbackStopsNoApplicationThatRuns() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app"))
    _ = runner.run(until: 5)
    try runner.deploy(Self.second, Revision(number: 3, replicas: 1, availableAs: 1, restores: 1))
    #expect(runner.steps(until: 600) == [])
  }

  @Test func aFailedRevisionThatBecomesAvailableAfterAllGoesOn() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [
        .ofRevision(1, "old", isReady: true, capacity: 2),
        .ofRevision(2, "first", isReady: true, capacity: 2, hasCrashed: true),
        .ofRevision(2, "second", capacity: 2, isGated: true),
      ])
    try runner.deploy(
      Revision(number: 1, replicas: 1, available: 1), Revision(number: 2, replicas: 2, available: 1)
    )
    runner.failures = ["web-2/2"]
    runner.record = KeyRecord(held: ["old", "first"], length: 2)
    #expect(runner.decide() == [])
    #expect(runner.rule.holds.pods == [])
  }

  @Test func aStandbyThatDoesNotTakeOverKeepsAFailedFallbackForAMinuteOnly() throws {
    var runner = try fallenBack(to: .withExporter(1, "old", crashed: "app", isDown: true))
    runner.view.pods.append(try .standby(1, "spare"))
    #expect(runner.steps(until: 60).dropFirst().first == "60: old is withdrawn")
  }

  @Test func aStandbyMakesItsRevisionAvailableOnlyIfItStaysReadyAsTheHolder() throws {
    var runner = RuleRunner(RolloutRule(), [try .standby(1, "a", holds: true)])
    try runner.deploy(Revision(number: 1, replicas: 1, available: 1, availableAs: .some(nil)))
    #expect(runner.steps(until: 5) == ["5: mark web-1 as 1"])
  }

  @Test func theStandbysOfARevisionThatHasOnlyCrashedStopWhenItIsReplaced() throws {
    var runner = RuleRunner(
      RolloutRule(),
      try [.withExporter(1, "a", crashed: "app", isDown: true), .standby(1, "spare")])
    try runner.deploy(Revision(number: 1, replicas: 2, availableAs: .some(nil)), Self.second)
    runner.record = KeyRecord(held: ["a"], waiting: ["spare"])
    #expect(runner.decide() == ["a is withdrawn", "spare is withdrawn"])
  }

  @Test func theSettingsOfAPodAreFoundInVolumesAndVariables() throws {
    let spec: JSONValue = [
      "volumes": [
        ["secret": ["secretName": "a"]], ["projected": ["sources": [["configMap": ["name": "b"]]]]],
        ["name": "scratch", "emptyDir": [:]],
      ],
      "initContainers": [["envFrom": [["configMapRef": ["name": "c"]]]]],
      "containers": [["env": [["name": "X", "valueFrom": ["secretKeyRef": ["name": "d"]]]]]],
      "imagePullSecrets": [["name": "e"]],
    ]
    #expect(
      try SettingsObjects.names(in: JSONDocument(parsing: spec.encoded).root) == [
        "Secret a", "ConfigMap b", "ConfigMap c", "Secret d",
      ])
  }
}
