import ServiceLifecycle
import Synchronization

extension RedisEntryStore {
  private static let sweepInterval = Duration.seconds(1)

  /// Sends what is appended and wakes readers, until the task is cancelled or a graceful shutdown
  /// begins, which lets what was appended reach Redis first.
  ///
  /// End it after those who write, and before the client that it shares.
  package func run() async throws {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { await self.runUntilCancelled() }
      group.addTask {
        // Fails when the task is cancelled: then there is no time for more.
        guard (try? await gracefulShutdown()) != nil else { return }
        await self.flush()
      }
      await group.next()
      group.cancelAll()
    }
  }

  private func runUntilCancelled() async {
    await withDiscardingTaskGroup { group in
      group.addTask { await self.watch.run() }
      group.addTask { await self.sweep() }
      for await _ in outbox.signals {
        while sendWhatIsDue(in: &group) {
          await pause(Self.tick)
          if Task.isCancelled { break }
        }
      }
      group.cancelAll()
    }
  }

  private func sweep() async {
    while !Task.isCancelled {
      await pause(Self.sweepInterval)
      let now = clock.now
      waiters.expire(at: now)
      let due = sinks.withLock { $0.values.filter { $0.isDue(at: now) } }
      for sink in due { outbox.list(sink) }
    }
  }

  /// Waits until Redis has everything, but not for long.
  private func flush() async {
    let deadline = clock.now + configuration.flushTimeout
    while outbox.isBusy, clock.now < deadline, !Task.isCancelled { await pause(Self.tick) }
  }

  /// Ends early only by cancellation.
  private func pause(_ duration: Duration) async {
    try? await clock.sleep(until: clock.now + duration)
  }
}
