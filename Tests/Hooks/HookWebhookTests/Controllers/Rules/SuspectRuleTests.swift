import Coordination
import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookWebhook

@Suite struct SuspectRuleTests {
  private static let key = RuleRunner<WakeRule>.key
  private static let full = KeyRecord(held: ["holder"])
  private static let free = KeyRecord(held: [])

  private func controller(_ name: String) -> WorkloadReference {
    WorkloadReference("ReplicaSet/\(name)", in: "demo")
  }

  private func makeRunner<Rule>(
    _ rule: Rule, _ outcome: AdmissionOutcome, _ state: KeyView.ControllerState?
  ) -> RuleRunner<Rule> {
    var suspects = SuspectList()
    suspects.record(outcome, of: controller("a"), for: Self.key, now: .zero)
    var runner = RuleRunner(rule)
    runner.view.suspects = suspects.byKey[Self.key] ?? [:]
    runner.controller = state
    return runner
  }

  /// The last admission, the store, the controller, and the first three seconds.
  static let wakes: [(AdmissionOutcome, KeyRecord?, KeyView.ControllerState?, [String])] = [
    (.taken, free, .lacksPods(key, policy: .deny), ["0: post refused", "1: wake a", "3: wake a"]),
    (.taken, full, .lacksPods(key, policy: .deny), ["0: post refused"]),
    (.taken, nil, .lacksPods(key, policy: .deny), []),
    (.taken, free, .unknown, ["0: post refused"]),
    (.taken, free, nil, ["0: post refused"]),
    (.taken, full, .complete, ["0: post refused", "1: forget a"]),
    (.storeUnavailable, full, .lacksPods(key, policy: .deny), ["1: wake a"]),
    (.storeUnavailable, full, .lacksPods(key, policy: .wait), ["1: wake a", "3: wake a"]),
    (.cannotFence, free, .lacksPods(key, policy: .deny), []),
  ]

  @Test(arguments: wakes)
  func aControllerIsWokenWhenThatCanHelp(
    outcome: AdmissionOutcome, record: KeyRecord?, state: KeyView.ControllerState?,
    expected: [String]
  ) {
    var runner = makeRunner(WakeRule(), outcome, state)
    runner.record = record
    #expect(runner.run(until: 3) == expected)
  }

  @Test func eachVacancyGoesToTheControllerThatWasRefusedFirst() {
    var suspects = SuspectList()
    for (second, name) in ["c", "a", "b", "c"].enumerated() {
      suspects.record(.exhausted, of: controller(name), for: Self.key, now: .seconds(second))
    }
    var runner = RuleRunner(WakeRule(), resource: .permit)
    runner.view.suspects = suspects.byKey[Self.key] ?? [:]
    runner.record = KeyRecord(held: ["holder"], length: 3)
    runner.controller = .lacksPods(Self.key, policy: .deny)
    #expect(runner.decide(at: 4) == ["wake c", "wake a", "post refused"])
  }

  @Test(arguments: [(KeyView.ControllerState.lacksPods(key, policy: .deny), 1195), (.unknown, 55)])
  func demandEnds(state: KeyView.ControllerState, lastSecond: Int) {
    var runner = makeRunner(WakeRule(), .taken, state)
    runner.record = Self.full
    #expect(runner.run(until: 3600).last == "\(lastSecond): post refused")
    #expect(runner.dueAt == nil)
  }

  /// A quota, for example, keeps the controller from creating its Pods.
  @Test func wakesThatDoNotHelpSlowDown() {
    var runner = makeRunner(WakeRule(), .storeUnavailable, .lacksPods(Self.key, policy: .wait))
    runner.record = Self.full
    _ = runner.run(until: 100)
    #expect(runner.run(until: 180).count == 10)
  }

  /// The controller, who holds its key, and what its first check does.
  static let reports: [(KeyView.ControllerState?, String, [String])] = [
    (.lacksPods(key, policy: .deny), "own", ["k cannot_fence 1"]),
    (.lacksPods(key, policy: .deny), "another", ["no series"]),
    (
      .lacksPods(.init(namespace: "demo", key: "other"), policy: .deny), "own",
      ["forget a", "no series"]
    ),
    (.complete, "own", ["forget a", "no series"]), (.unknown, "own", ["no series"]),
    (nil, "own", ["no series"]),
  ]

  @Test(arguments: reports)
  func aControllerThatStillLacksPodsIsReported(
    state: KeyView.ControllerState?, issuer: String, expected: [String]
  ) {
    var runner = makeRunner(LackingPodsRule(), .cannotFence, state)
    runner.view.issuer = "own"
    runner.record = KeyRecord(held: ["holder"], issuer: issuer)
    #expect(runner.decide() == ["no series"])
    #expect(runner.decide(at: 20) == expected)
  }

  @Test func invalidAnnotationsAreReportedUnderTheirKey() {
    var runner = RuleRunner(LackingPodsRule())
    runner.view = KeyView(key: .init(namespace: "demo", key: ""), resource: .lock, now: .zero)
    runner.view.suspects = [controller("a"): Suspect(seenAt: .zero, outcome: .invalidExpiration)]
    runner.controller = .lacksPods(Self.key, policy: nil)
    #expect(runner.run(until: 20).last == "20: k invalid_expiration 1")
  }

  @Test func aControllerIsNotForgottenBeforeItsStatusCanShowALostPod() {
    var runner = makeRunner(LackingPodsRule(), .granted, .complete)
    runner.decide()
    runner.view.suspects[controller("a")]?.wait = .init(
      since: .seconds(19), renewedAt: .seconds(19), notBefore: .seconds(22), wantsKey: false)
    #expect(runner.decide(at: 20) == ["no series"])
  }

  @Test func aControllerThatCannotBeReadIsForgottenAfterAMinute() {
    var runner = makeRunner(LackingPodsRule(), .taken, .unknown)
    #expect(runner.run(until: 60).filter { $0.contains("forget") } == ["60: forget a"])
  }

  @Test func aSearchKeepsTheLastOutcomeAndNewsPreventsARemoval() {
    var suspects = SuspectList()
    suspects.record(.cannotFence, of: controller("a"), for: Self.key, now: .zero)
    suspects.add(controller("a"), for: Self.key, now: .seconds(1))
    suspects.remove(controller("a"), for: Self.key, seenUntil: .zero)
    #expect(suspects.byKey[Self.key]?[controller("a")]?.outcome == .cannotFence)
  }

  @Test func aFullNamespaceDoesNotKeepOthersOut() {
    var suspects = SuspectList()
    for number in 0..<3000 {
      suspects.record(.taken, of: controller("\(number)"), for: Self.key, now: .zero)
    }
    suspects.record(.taken, of: .init("Job/a", in: "other"), for: Self.key, now: .zero)
    #expect(suspects.refused.count == 2001)
  }
}
