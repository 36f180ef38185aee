import Coordination
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct LabelReminderRuleTests {
  /// The label before and after, whether the Pod then holds the key, and the seconds of the reminders.
  static let cases: [(PodCondition?, PodCondition?, Bool, [Int])] = [
    (.deferred, nil, false, [2, 5, 11, 23]), (.deferred, nil, true, []),
    (nil, .withdrawn, true, [2, 5, 11, 23]), (nil, .withdrawn, false, []),
    (nil, .lastRun, true, [2]), (nil, nil, false, []),
  ]

  @Test(arguments: cases)
  func aPodIsChangedAgainWhileTheStoreContradictsItsNewLabel(
    before: PodCondition?, after: PodCondition?, holds: Bool, seconds: [Int]
  ) throws {
    var runner = RuleRunner(LabelReminderRule(), [try .running(condition: before)])
    runner.decide()
    runner.view.pods = [try .running(condition: after)]
    runner.record = KeyRecord(held: holds ? ["a"] : [])
    #expect(runner.run(until: 600) == seconds.map { "\($0): remind a" })
  }
}
