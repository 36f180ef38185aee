/// What all parts of one simulation share.
// Confined to the scheduler's thread.
final class World: @unchecked Sendable {
  let scheduler: Scheduler
  let timeline: Timeline
  let network: Network
  /// The first broken invariant.
  private(set) var violation: String?
  /// Whether the simulation has ended, so that nothing may start or repeat.
  private(set) var isOver = false
  private var processes: [SimulatedProcess] = []

  init(seed: UInt64, detail: Timeline.Detail) {
    scheduler = Scheduler(seed: seed)
    timeline = Timeline(detail, scheduler)
    network = Network(scheduler, timeline)
  }

  var now: Duration { scheduler.now }

  func register(_ process: SimulatedProcess) {
    processes.removeAll { !$0.isAlive }
    processes.append(process)
  }

  /// Ends the simulation because an invariant does not hold.
  func fail(_ message: String) {
    guard violation == nil, !isOver else { return }
    violation = message
    timeline.record("VIOLATION", message)
  }

  /// Runs `action` later, unless the simulation has ended by then.
  @discardableResult
  func after(_ delay: Duration, _ action: @escaping () -> Void) -> Scheduler.Timer {
    scheduler.after(delay) { [self] in if !isOver { action() } }
  }

  /// Kills all processes, and lets their tasks end.
  func end() {
    isOver = true
    timeline.detail = .nothing
    network.injector = nil
    for process in exchange(&processes, with: []) { process.kill() }
    let limit = now + .seconds(60)
    scheduler.run { now >= limit }
    scheduler.discardWork()
  }
}
