import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookStatus
@testable import HookAdmission
@testable import HookController
@testable import HookFacts

@Suite struct StatusRuleTests {
  enum Pod {
    case holder, waiter, standby, stranded, terminating, terminatingOfStatefulSet
    case crashing, pulling, placeholder

    var value: ManagedPod {
      get throws {
        switch self {
        case .holder, .stranded: try .ofRevision(1, "a", isReady: true)
        case .waiter: try .ofRevision(1, "a")
        case .standby:
          try .ofRevision(1, "a", isReady: true) {
            $0["metadata"]?["annotations"]?[WatchedPods.identity.standbyAnnotation] = "ready"
          }
        case .terminating: try .ofRevision(1, "a", isBeingDeleted: true)
        case .terminatingOfStatefulSet:
          try .running(owner: "StatefulSet/db", holds: false, isBeingDeleted: true)
        case .crashing: try Self.holding(.crashing, hasCrashed: true)
        case .pulling: try Self.holding(.waiting("ContainerCreating"))
        case .placeholder: try .ofRevision(1, "a", isReady: true, isPlaceholder: true)
        }
      }
    }

    private static func holding(_ application: WatchedPods.Report, hasCrashed: Bool = false) throws
      -> ManagedPod
    {
      try .ofRevision(1, "a", isReady: true, application: application, hasCrashed: hasCrashed) {
        $0["status"]?["conditions"] = [["type": "Initialized", "status": "True"]]
      }
    }
  }

  private static let held = KeyRecord(held: ["a"], issuer: "own")

  /// The Pod `a`, the store, the gauge's series and the state.
  static let cases: [(Pod, KeyRecord?, String, KeyStatus.State)] = [
    (.holder, held, "k 1", .running), (.holder, nil, "k 1", .running),
    (.holder, KeyRecord(held: []), "k 0", .down), (.waiter, KeyRecord(held: []), "k 0", .down),
    (.waiter, KeyRecord(held: ["b"], issuer: "another"), "k 1", .running),
    (.waiter, KeyRecord(held: ["b"], issuer: "own"), "k 0", .down),
    (.waiter, KeyRecord(held: [], claimed: ["a"]), "k 0", .down),
    (.standby, held, "k 1", .running), (.standby, KeyRecord(held: []), "k 0", .down),
    (.stranded, held, "k 1", .running), (.stranded, KeyRecord(held: []), "k 0", .down),
    (.stranded, nil, "k 1", .running), (.terminating, KeyRecord(held: []), "no series", .waiting),
    (.terminatingOfStatefulSet, KeyRecord(held: []), "k 0", .down),
    (.crashing, held, "k 0", .down), (.pulling, held, "k 0", .down),
    (.placeholder, held, "k 0", .down),
  ]

  private func runner(_ pods: [ManagedPod] = []) -> RuleRunner<StatusRule> {
    var runner = RuleRunner(StatusRule(), pods)
    runner.view.queue = KeyQueue()
    runner.view.isStoreWatched = true
    return runner
  }

  private func queue(of names: [String], state: String = "waiting") throws -> KeyQueue {
    let identity = WatchedPods.identity
    var snapshot = QueueSnapshot()
    for name in names {
      let annotations: JSONValue = [identity.guardAnnotation: "true", identity.keyAnnotation: "k"]
      let job: JSONValue = [
        "metadata": [
          "namespace": "demo", "name": .string(name), "uid": .string(name),
          "labels": [identity.queueLabel: .string(state)],
        ],
        "spec": [
          "suspend": .bool(state == "waiting"),
          "template": ["metadata": ["annotations": annotations]],
        ],
      ]
      snapshot.setEntry(
        name, to: try QueueEntry(JSONDocument(parsing: job.encoded).root, kind: .job, of: identity))
    }
    return snapshot[RuleRunner<StatusRule>.key]
  }

  @Test(arguments: cases)
  func theGaugeAndTheStateSayWhetherAnApplicationRuns(
    pod: Pod, record: KeyRecord?, series: String, state: KeyStatus.State
  ) throws {
    var runner = runner([try pod.value])
    runner.view.issuer = "own"
    if pod == .terminatingOfStatefulSet {
      runner.view.workloads = [try #require(try Deployments.workload(.statefulSet, "db", pods: 1))]
    }
    runner.view.unreadyNodes = pod == .stranded ? ["node-1"] : []
    runner.record = record
    #expect(runner.decide() == [series, "demo is \(state.rawValue)"])
    if state == .down { #expect(runner.reports["demo"]?.problems.isEmpty == false) }
  }

  /// A holder that is not Ready, with the guarded containers `app` and `exporter`. One of them has crashed.
  private func holder(
    crashed: String, isDown: Bool, defaultContainer: String? = nil, condition: PodCondition? = nil
  ) throws -> ManagedPod {
    try .ofRevision(1, "a", condition: condition) { pod in
      let command: JSONValue = [.string(WatchedPods.identity.supervisorPath)]
      let names = ["app", "exporter"]
      pod["metadata"]?["annotations"]?["kubectl.kubernetes.io/default-container"] =
        defaultContainer.map(JSONValue.string)
      pod["spec"]?["containers"] = .array(names.map { ["name": .string($0), "command": command] })
      pod["status"]?["containerStatuses"] = .array(
        names.map { name in
          let report: WatchedPods.Report = name == crashed && isDown ? .crashing : .running
          var status = report.status(name)
          if name == crashed { status["lastState"] = ["terminated": ["exitCode": 1]] }
          return status
        })
    }
  }

  @Test func aContainerThatIsSlowIsNamed() throws {
    var runner = runner([try .withExporter(1, "a")])
    runner.record = KeyRecord(held: ["a"], since: 60)
    runner.decide()
    #expect(
      runner.reports["demo"]?.problems.map(\.message) == [
        "Its container app runs, but is not Ready. The Pod has had the key since 1970-01-01T00:01:00Z."
      ])
  }

  /// The container that has crashed, whether it is down now, the default container, the series and the state.
  static let crashes: [(String, Bool, String?, String, KeyStatus.State)] = [
    ("exporter", true, nil, "k 1", .running), ("exporter", false, nil, "k 1", .running),
    ("app", true, nil, "k 0", .down), ("app", false, nil, "k 0", .running),
    ("app", true, "exporter", "k 1", .running), ("exporter", true, "exporter", "k 0", .down),
  ]

  @Test(arguments: crashes)
  func theMainContainerDecidesTheStateAndEveryCrashIsNamed(
    crashed: String, isDown: Bool, defaultContainer: String?, series: String, state: KeyStatus.State
  ) throws {
    for condition in [nil, PodCondition.withdrawn] {
      let pod = try holder(
        crashed: crashed, isDown: isDown, defaultContainer: defaultContainer, condition: condition)
      var runner = runner([pod])
      runner.record = Self.held
      #expect(runner.decide() == [series, "demo is \(state.rawValue)"])
      let message = try #require(runner.reports["demo"]?.problems.first?.message)
      #expect(message.contains("Its container \(crashed) has crashed."))
      #expect(message.contains("still run") == (state == .down))
    }
  }

  @Test func aHolderWhoseMainContainerCannotStartSaysThatOthersRun() throws {
    let pod = try ManagedPod.ofRevision(1, "a", condition: nil) { pod in
      let command: JSONValue = [.string(WatchedPods.identity.supervisorPath)]
      pod["spec"]?["containers"] = .array(
        ["app", "exporter"].map { ["name": .string($0), "command": command] })
      pod["status"]?["containerStatuses"] = [
        WatchedPods.Report.waiting("ImagePullBackOff").status("app"),
        WatchedPods.Report.running.status("exporter"),
      ]
    }
    var runner = runner([pod])
    runner.record = Self.held
    _ = runner.decide()
    #expect(runner.reports["demo"]?.problems.first?.message.contains("still run") == true)
  }

  @Test(arguments: [(true, KeyStatus.State.unguarded), (false, .down)])
  func aKeyIsNotDownWhileABarePodRunsWithoutTheSidecar(isServing: Bool, state: KeyStatus.State)
    throws
  {
    var runner = runner()
    runner.view.queue = try queue(of: ["report"])
    runner.view.podsWithoutSidecar = [try #require(try WatchedPods.withoutSidecar())]
    runner.isServing = isServing
    _ = runner.run(until: 2)
    #expect(runner.reports["demo"]?.state == state)
  }

  @Test(arguments: [
    (1, 0, 0, ["k 0", "demo is Down"]), (0, 0, 0, ["no series", "no report"]),
    (1, 1, 0, ["k 0", "demo is Down"]), (1, 1, 1, ["k 1", "demo is Unguarded"]),
  ])
  func aDeploymentWithoutAGuardedPodWantsItsKey(
    replicas: Int, pods: Int, available: Int, expected: [String]
  ) throws {
    var runner = runner()
    runner.view.workloads = try Deployments.rollout(replicas: replicas, pods: pods) {
      $0["status"]?["availableReplicas"] = .number(String(available))
    }
    #expect(runner.decide() == expected)
  }

  @Test func aWorkloadThatLacksAPodHasKubernetesReasonWhateverThePodsName() throws {
    var runner = runner()
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 0, [.init(number: 1, replicas: 1)])
    runner.warning = #"Error creating: pods "web-1-x7k2p" is forbidden: exceeded quota: q"#
    _ = runner.run(until: 2)
    let first = try #require(runner.reports["demo"])
    #expect(
      first.problems == [
        .init(object: "Deployment/web", message: "It lacks a Pod. exceeded quota: q")
      ])
    #expect(first.queue == ["Deployment/web"])
    runner.warning =
      #"(combined from similar events): Error creating: pods "web-1-b" is forbidden: exceeded quota: q"#
    _ = runner.run(until: 3600)
    #expect(runner.reports["demo"] == first)
    #expect(runner.lookups.count < 80)
  }

  @Test func aDeploymentThatWaitsForItsOldPodToGoIsDown() throws {
    var runner = runner([try Pod.terminating.value])
    runner.view.workloads = try Deployments.rollout(replicas: 1, pods: 0)
    #expect(runner.decide() == ["k 0", "demo is Down"])
  }

  @Test(arguments: [(0, "k 0", "Down"), (1, "k 1", "Unguarded")])
  func aPodWithoutASidecarServesOnlyIfItIsAvailable(available: Int, series: String, state: String)
    throws
  {
    var runner = runner()
    runner.view.podsWithoutSidecar = [try #require(try WatchedPods.withoutSidecar())]
    runner.view.workloads = try Deployments.rollout(replicas: 1, pods: 1) {
      $0["status"]?["availableReplicas"] = .number(String(available))
    }
    #expect(runner.decide() == [series, "demo is \(state)"])
  }

  @Test(arguments: [true, false])
  func theTimesInTheHooksOwnRefusalChangeNoReport(isLock: Bool) throws {
    var runner = runner()
    runner.view.workloads = try Deployments.rollout(
      replicas: 1, pods: 0, [.init(number: 1, replicas: 1)])
    var messages: Set<String> = []
    for age in [1, 200] {
      var grant = KeyRecord.Grant(
        token: Token("t"), holder: Holder(pod: "a", podUID: "1", since: 0))
      grant.timeLeft = .seconds(age)
      grant.renewalAge = .seconds(age)
      let record = KeyRecord(grants: [grant], waiters: [])
      runner.warning =
        isLock
        ? RefusalMessage.lockTaken(record, podOwner: nil, now: age)
        : RefusalMessage.noPermit(record, length: 1, for: Holder(pod: "b", since: 0))
      _ = runner.run(until: Double(age * 5))
      messages.insert(try #require(runner.reports["demo"]?.problems.first?.message))
    }
    #expect(messages.count == 1)
  }

  @Test func aPodsOwnStatusExplainsItWhereNoEventDoes() throws {
    let unready = try ManagedPod.ofRevision(1, "a", isReady: true) {
      $0["status"]?["conditions"] = [["type": "Initialized", "status": "True"]]
    }
    let withOtherHook = try ManagedPod.ofRevision(1, "a") {
      let other = HookIdentity.atLeastSemaphore(variant: nil).containerName
      $0["status"]?["containerStatuses"] = [WatchedPods.Report.running.status(other)]
    }
    let cases: [(ManagedPod, KeyStatus.State, String)] = [
      (unready, .running, "is not Ready"), (withOtherHook, .waiting, "the other hook"),
      (
        try .ofRevision(1, "a", application: .waiting("ImagePullBackOff")), .down,
        "ImagePullBackOff"
      ),
      (try .ofRevision(1, "a", hasCrashed: true), .running, "app has crashed"),
      (try ManagedPod(WatchedPods.unscheduled()), .down, "schedulingGates"),
    ]
    for (pod, state, text) in cases {
      var runner = runner([pod])
      runner.record = Self.held
      _ = runner.run(until: 10)
      #expect(runner.reports["demo"]?.state == state)
      #expect(runner.reports["demo"]?.problems.first?.message.contains(text) == true, "\(text)")
    }
  }

  @Test func aPodThatStartsInTimeCostsNoLookup() throws {
    var runner = runner([try Pod.pulling.value])
    runner.record = Self.held
    _ = runner.run(until: 9)
    runner.view.pods = [try Pod.holder.value]
    _ = runner.run(until: 60)
    #expect(runner.lookups == [])
    #expect(runner.reports["demo"]?.holders == [.init(name: "a", node: nil, state: "Running")])
  }

  @Test func changesAreReportedEveryTwoSecondsAtMost() throws {
    var runner = runner([try Pod.holder.value])
    runner.record = Self.held
    runner.decide()
    runner.view.pods = []
    #expect(runner.decide(at: 0.5) == [])
    #expect(runner.run(until: 60) == ["2: no series", "2: no report"])
  }

  @Test func nothingIsPublishedUntilAllIsListed() throws {
    var runner = runner()
    runner.view.hasAllWorkloads = false
    #expect(runner.decide() == ["no series"])
    runner.view.hasAllWorkloads = true
    #expect(runner.run(until: 60) == ["2: no series", "2: no report"])
  }

  @Test func aKeyWhoseGuardIsOffCountsAsRunning() throws {
    var runner = runner()
    runner.view.isGuardOff = true
    #expect(runner.decide() == ["k 1", "demo is Unguarded"])
  }

  @Test func aShortJobCountsUntilTheNextScrape() throws {
    var runner = runner([try ManagedPod(WatchedPods.stopped())])
    #expect(runner.run(until: 60) == ["0: k 1", "0: no report", "15: no series", "15: no report"])
  }

  @Test func anIdleKeyInWatchedLeasesNeedsNoTimer() throws {
    var runner = runner([try Pod.holder.value, try .ofRevision(1, "b")])
    runner.record = KeyRecord(held: ["a"], waiting: ["b"])
    runner.decide()
    #expect(runner.reports["demo"]?.queue == ["Pod/b"])
    #expect(runner.dueAt == nil)
  }

  @Test func aStoreThatFailsIsReadRarely() throws {
    var runner = runner([try Pod.holder.value])
    runner.record = nil
    for second in 0..<30 { runner.decide(at: Double(second)) }
    #expect(runner.queries.count == 3)
    #expect(runner.reports["demo"]?.problems.first?.message.contains("store") == true)
  }

  @Test func aFullQueueIsCountedAndItsFirstEntriesAreListedInOrder() throws {
    let names = (1000..<5096).map { "report-\($0)" }
    var runner = runner()
    runner.view.queue = try queue(of: names)
    runner.decide()
    #expect(runner.reports["demo"]?.waiting == 4096)
    #expect(runner.reports["demo"]?.queue == names.prefix(20).map { "Job/\($0)" })
  }

  @Test func aWaitingJobsProblemDoesNotHideAHolderThatRunsNothing() throws {
    var runner = runner()
    runner.view.queue = try queue(of: ["next"])
    runner.rule.findings.refusedEntries = ["next": "no"]
    runner.record = KeyRecord(held: ["gone"])
    runner.decide()
    #expect(runner.reports["demo"]?.problems.map(\.object) == ["Pod/gone", "Job/next"])
  }

  @Test func aJobWhoseApplicationHasFailedWaitsForThatPodsEnd() throws {
    let pod = try ManagedPod.ofRevision(1, "a", application: .terminated(137)) {
      $0["metadata"]?["ownerReferences"] = [
        ["kind": "Job", "name": "job", "uid": "job", "controller": true]
      ]
      $0["spec"]?["restartPolicy"] = "Never"
    }
    var runner = runner([pod])
    runner.view.queue = try queue(of: ["job"], state: "started")
    let turn = AdmittedEntry(
      try #require(runner.view.queue?.entries["job"]), pods: [pod], room: 1, hasGivenWay: false,
      isOverQuota: false, KeyRecord(held: []), runner.view)
    runner.rule.findings.turns = [turn]
    _ = runner.run(until: 2)
    let problem = try #require(runner.reports["demo"]?.problems.first)
    #expect(problem.object == "Job/job" && problem.message.contains("Pod a has ended"))
  }

  @Test(arguments: [false, true])
  func aPermitsApplicationMayStillRunOnALostNode(isTerminatingWithDisk: Bool) throws {
    let pod = try ManagedPod.ofRevision(
      1, "a", isReady: true, isBeingDeleted: isTerminatingWithDisk)
    var runner = runner([pod, try .ofRevision(1, "b") { $0["spec"]?["nodeName"] = "node-2" }])
    runner.view = KeyView(
      key: runner.view.key, resource: .permit, now: .zero, leaderSince: .zero,
      pods: runner.view.pods)
    runner.view.queue = KeyQueue()
    runner.view.unreadyNodes = ["node-1"]
    runner.view.volumeChecks = isTerminatingWithDisk ? ["uid-a": .no] : [:]
    _ = runner.run(until: 2)
    let problem = try #require(runner.reports["demo"]?.problems.first)
    #expect(problem.object == "Pod/a" && problem.message.contains("may still run there"))
  }

  @Test func aSharedSemaphoreShowsANamespaceOnlyTheCountOfTheOthers() throws {
    let guest = try ManagedPod.ofRevision(1, "guest", of: "api") {
      $0["metadata"]?["namespace"] = "lab"
    }
    var waiter = Holder(pod: "guest", podUID: "uid-guest", since: 0)
    waiter.setNamespace("lab", for: RuleRunner<StatusRule>.key)
    var runner = runner([try Pod.holder.value, guest])
    runner.record = KeyRecord(grants: Self.held.grants, waiters: [waiter])
    runner.rule.findings.problems = [
      WorkloadReference("Deployment/api", in: "lab"): .rollout(.successorWaits(behind: []))
    ]
    #expect(runner.decide() == ["k 1", "demo is Running, lab is Waiting"])
    var expected = KeyStatus(key: "k")
    expected.state = .waiting
    expected.held = 1
    expected.limit = 1
    expected.waiting = 1
    expected.queue = ["Pod/guest"]
    expected.problems = [.init(object: "Deployment/api", message: "The new Pod waits for k.")]
    #expect(runner.reports["lab"] == expected)
    #expect(runner.reports["demo"]?.waiting == 0)
    #expect(runner.reports["demo"]?.problems == [])
  }
}
