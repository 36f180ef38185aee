/// Decides when the Pods that admission has gated or deferred may go on, and which old Pod makes room for them.
///
/// The first two rules find what must be held back, and end old Pods. The others let everything else take its
/// next step: get a node, and request the key.
struct RolloutPlanner: Sendable {
  private var adoption = AdoptionRule()
  private var rollouts = RolloutRule()
  private var gates = GateRule()
  private var incumbents = IncumbentRule()
  private var deferral = DeferralRule()

  mutating func plan(with applier: inout some RuleApplier, adding findings: inout KeyFindings) async
  {
    await applier.apply(&adoption)
    rollouts.adoptionHolds = adoption.holds
    await applier.apply(&rollouts)
    let holds = rollouts.holds
    gates.holds = holds
    await applier.apply(&gates)
    await applier.apply(&incumbents)
    deferral.holds = holds
    deferral.incumbents = incumbents.workloads
    await applier.apply(&deferral)
    findings.problems.merge(holds.reasons.mapValues(Problem.rollout)) { $1 }
    findings.incumbents = incumbents.workloads
    findings.isServedUnguarded = deferral.isServedUnguarded
  }
}
