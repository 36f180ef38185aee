/// Publishes the Events, the `Lock` or `Semaphore`, and the gauges of one key. No planner reads any of them.
struct KeyReporter: Sendable {
  private var events = EventRule()
  private var queue = QueueReportRule()
  private var status = StatusRule()
  private var noSidecar = NoSidecarRule()

  mutating func report(_ findings: KeyFindings, with applier: inout some RuleApplier) async {
    await applier.apply(&events)
    queue.findings = findings
    await applier.apply(&queue)
    status.findings = findings
    await applier.apply(&status)
    await applier.apply(&noSidecar)
  }
}
