import Testing

@testable import HookController
@testable import HookFacts

@Suite struct KeyPlanTests {
  @Test func aPodGetsNoSecondDirectiveOnceOneIsWritten() throws {
    let (first, second) = try (ManagedPod.running("a"), ManagedPod.running("b"))
    let view = RuleRunner(ConditionRule(), [first, second]).view
    let later: [KeyAction] = [
      .direct(first.reference, .yield(.failing)), .direct(second.reference, .yield(.failing)),
      .setHolderLabel(first.reference, isHolder: false),
    ]
    var plan = KeyPlan()
    #expect(plan.permitted(later, view) == later)
    plan.didPerform(.direct(first.reference, .yield(.revisionFailed)))
    #expect(plan.permitted(later, view) == Array(later.dropFirst()))
  }
}
