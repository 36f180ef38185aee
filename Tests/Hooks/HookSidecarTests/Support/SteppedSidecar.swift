import Core
import Synchronization
import TestSupport
import Testing

@testable import HookSidecar

/// Runs a lock sidecar on the test's thread, so that the test knows when all its tasks are asleep.
final class SteppedSidecar: TaskExecutor {
  private let time: ManualTime
  private let jobs = Mutex<[UnownedJob]>([])

  private init(time: ManualTime) { self.time = time }

  /// Runs the sidecar until it sleeps, then `body`, and then cancels the sidecar.
  static func run(_ fixture: LockSidecarFixture, _ body: (SteppedSidecar) throws -> Void) rethrows {
    let executor = SteppedSidecar(time: fixture.time)
    let task = Task(executorPreference: executor) { try? await fixture.sidecar.run() }
    defer {
      task.cancel()
      executor.runJobs()
    }
    executor.runJobs()
    try body(executor)
  }

  /// Ends the next sleep, and runs everything that follows from it.
  func step() throws {
    time.advance(to: try #require(time.nextAlarm))
    runJobs()
  }

  func enqueue(_ job: consuming ExecutorJob) {
    let job = UnownedJob(job)
    jobs.withLock { $0.append(job) }
  }

  private func runJobs() {
    while let job = jobs.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
      job.runSynchronously(on: asUnownedTaskExecutor())
    }
  }
}
