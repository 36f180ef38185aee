/// Decides when the Pods that admission has gated or deferred may go on, and which old Pod makes room for them.
///
/// The first two rules find what must be held back. The others let everything else take its next step: get a
/// node, request the key, and get it from an old Pod.
struct RolloutPlanner: Sendable {
  private var adoption = AdoptionRule()
  private var fallback = FallbackRule()
  private var gates = GateRule()
  private var incumbents = IncumbentRule()
  private var deferral = DeferralRule()
  private var handover = RolloutRule()

  mutating func plan(with applier: inout some RuleApplier, adding findings: inout KeyFindings) async
  {
    await applier.apply(&adoption)
    await applier.apply(&fallback)
    var holds = adoption.holds
    holds.formUnion(fallback.holds)
    gates.holds = holds
    await applier.apply(&gates)
    await applier.apply(&incumbents)
    deferral.holds = holds
    deferral.incumbents = incumbents.workloads
    await applier.apply(&deferral)
    handover.holds = holds
    await applier.apply(&handover)
    let problems = holds.reasons.merging(fallback.failures) { $1 }
    findings.problems.merge(problems.mapValues(Problem.rollout)) { $1 }
    findings.incumbents = incumbents.workloads
    findings.isServedUnguarded = deferral.isServedUnguarded
  }
}
