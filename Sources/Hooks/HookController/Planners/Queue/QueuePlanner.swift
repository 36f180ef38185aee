/// Decides which Jobs and gated Pods have their turn, and takes it from those that cannot start.
struct QueuePlanner: Sendable {
  private var queue = QueueRule()
  private var cannotStart = CannotStartRule()

  mutating func plan(with applier: inout some RuleApplier, adding findings: inout KeyFindings) async
  {
    queue.jobsOverQuota = cannotStart.jobsOverQuota
    await applier.apply(&queue)
    cannotStart.turns = queue.turns
    await applier.apply(&cannotStart)
    findings.turns = queue.turns
    findings.refusedEntries = queue.refusals.reasons
    findings.problems.merge(cannotStart.failures.mapValues(Problem.start)) { $1 }
  }
}
