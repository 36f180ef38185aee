import CLinux
import Glibc
import ServiceLifecycle
import Synchronization

/// Adopts orphaned descendant processes, and reaps them when they exit.
///
/// This process adopts orphans anyway as PID 1 of a container, and elsewhere becomes a subreaper
/// (prctl(2)). Its direct children are left to the code that spawned them.
final class OrphanReaper: Service, CustomStringConvertible {
  private struct State {
    /// Spawns in progress. Their children may exist before their PIDs are known.
    var pendingSpawns = 0
    var ownChildren: Set<Int32> = []
  }

  private let state = Mutex(State())
  private let interval: Duration

  init(interval: Duration = .milliseconds(250)) {
    self.interval = interval
    // Otherwise orphans go to PID 1.
    _ = linux_adopt_orphans()
  }

  var description: String { "orphan reaper" }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: interval)) != nil { reap() }
    }
  }

  /// Keeps the reaper from collecting the exit status of a child that `body` spawns.
  ///
  /// - Parameter body: Must report the child's PID through the callback, and return after it has
  ///   collected the exit status.
  func withChild<Result>(
    _ body: (_ didSpawn: @escaping @Sendable (Int32) -> Void) async throws -> Result
  ) async rethrows -> Result {
    let pid = Mutex<Int32?>(nil)
    state.withLock { $0.pendingSpawns += 1 }
    defer {
      let child = pid.withLock { $0 }
      state.withLock { state in
        if let child { state.ownChildren.remove(child) } else { state.pendingSpawns -= 1 }
      }
    }
    return try await body { [self] child in
      let isFirst = pid.withLock { pid in
        defer { pid = child }
        return pid == nil
      }
      guard isFirst else { return }
      state.withLock { state in
        state.pendingSpawns -= 1
        state.ownChildren.insert(child)
      }
    }
  }

  /// Reaps the orphans that have exited.
  func reap() {
    state.withLock { state in
      // The lock keeps new spawns from starting during the loop.
      guard state.pendingSpawns == 0 else { return }
      while true {
        let child = linux_peek_ended_child()
        // A direct child is collected by its owner. Zombies behind it wait for the next round.
        guard child > 0, !state.ownChildren.contains(child) else { return }
        waitpid(child, nil, WNOHANG)
      }
    }
  }
}
