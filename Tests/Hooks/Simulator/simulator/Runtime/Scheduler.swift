import CSimulator
import HeapModule

/// Runs all tasks and timers of one simulation on the calling thread, in virtual time.
///
/// Work takes no time. Of the work that is ready, a random piece runs next, and when there is none,
/// the clock jumps to the next timer. Every class of the simulator is used only on this thread.
final class Scheduler: @unchecked Sendable {
  /// An action that runs at an instant, unless it is cancelled.
  final class Timer {
    fileprivate var action: (() -> Void)?

    func cancel() { action = nil }
  }

  private struct Alarm: Comparable {
    let microseconds: Int
    let sequence: Int
    let timer: Timer

    static func < (left: Alarm, right: Alarm) -> Bool {
      (left.microseconds, left.sequence) < (right.microseconds, right.sequence)
    }

    static func == (left: Alarm, right: Alarm) -> Bool { left.sequence == right.sequence }
  }

  /// More steps than this without a pause are an endless loop.
  private static let maximumStepsAtOnce = 100_000
  private static let globalExecutor = unsafeBitCast((0, 0), to: UnownedSerialExecutor.self)
  // There is one thread.
  nonisolated(unsafe) private static var running: Scheduler?

  /// The time since the start.
  private(set) var microseconds = 0
  /// The process that new tasks belong to.
  private var current: SimulatedProcess?
  private var ownersByTask: [UInt64: SimulatedProcess?] = [:]
  private var ready: [(process: SimulatedProcess?, work: () -> Void)] = []
  private var alarms = Heap<Alarm>()
  private var sequence = 0

  var now: Duration { .microseconds(microseconds) }

  /// Takes over the global executor and the system's random numbers.
  init(seed: UInt64) {
    Self.running = self
    simulator_seed(seed)
    simulator_take_jobs { job, task in
      Scheduler.running?.enqueue(unsafeBitCast(job, to: UnownedJob.self), of: task)
    }
  }

  private func enqueue(_ job: UnownedJob, of task: UInt64) {
    // An actor's job belongs to no task, and has the ID 0.
    let owner = ownersByTask[task] ?? current
    if task != 0 { ownersByTask[task] = .some(owner) }
    submit(to: owner) { job.runSynchronously(on: Self.globalExecutor) }
  }

  /// Runs `work` at this instant, or when its process is no longer paused.
  func submit(to process: SimulatedProcess?, _ work: @escaping () -> Void) {
    ready.append((process, work))
  }

  /// Starts a task of `process`, or of the simulator itself.
  @discardableResult
  func spawn(
    in process: SimulatedProcess? = nil, _ body: @escaping @Sendable () async -> Void
  ) -> Task<Void, Never> {
    let previous = exchange(&current, with: process)
    defer { current = previous }
    return Task { await body() }
  }

  @discardableResult
  func at(microseconds instant: Int, _ action: @escaping () -> Void) -> Timer {
    let timer = Timer()
    timer.action = action
    sequence += 1
    alarms.insert(Alarm(microseconds: max(instant, microseconds), sequence: sequence, timer: timer))
    return timer
  }

  @discardableResult
  func after(_ delay: Duration, _ action: @escaping () -> Void) -> Timer {
    at(microseconds: microseconds + delay.inMicroseconds, action)
  }

  /// - Throws: `CancellationError` as soon as the task is cancelled.
  func sleep(untilMicroseconds instant: Int) async throws {
    let alarm = Mailbox<Void>()
    let timer = at(microseconds: instant) { alarm.put(()) }
    defer { timer.cancel() }
    guard await alarm.take() != nil else { throw CancellationError() }
  }

  func sleep(for duration: Duration) async throws {
    try await sleep(untilMicroseconds: microseconds + duration.inMicroseconds)
  }

  /// Runs until `isDone`, or until nothing is left to do.
  func run(until isDone: () -> Bool) {
    var steps = 0
    while true {
      while !ready.isEmpty {
        ready.swapAt(ready.count == 1 ? 0 : .random(in: ready.indices), ready.count - 1)
        let (process, work) = ready.removeLast()
        if process?.postpone(work) == true { continue }
        steps += 1
        precondition(steps < Self.maximumStepsAtOnce, "\(process?.name ?? "a task") never waits")
        current = process
        work()
        current = nil
      }
      guard !isDone(), let alarm = alarms.popMin() else { return }
      guard let action = alarm.timer.action.take() else { continue }
      if alarm.microseconds > microseconds { steps = 0 }
      microseconds = alarm.microseconds
      action()
    }
  }

  /// Lets go of everything that refers to the simulation.
  func discardWork() {
    for alarm in alarms.unordered { alarm.timer.cancel() }
    alarms = Heap()
    ownersByTask = [:]
  }
}
