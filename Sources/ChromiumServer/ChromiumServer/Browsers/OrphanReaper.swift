import CLinux
import Glibc
import ServiceLifecycle
import Synchronization

/// Takes in processes whose parents have ended before them, and lets them go when they end too.
///
/// As the first process of a container this one is their parent anyway, and elsewhere it asks to be.
/// Children that this process has started itself are left to those who wait for them.
final class OrphanReaper: Service, CustomStringConvertible {
  private struct State {
    /// Children that may exist already, with numbers that nobody knows yet.
    var pendingSpawns = 0
    var ownChildren: Set<Int32> = []
  }

  private let state = Mutex(State())
  private let interval: Duration

  init(interval: Duration = .milliseconds(250)) {
    self.interval = interval
    // Without it, orphans go to the first process of the machine or container.
    _ = linux_adopt_orphans()
  }

  var description: String { "orphan reaper" }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: interval)) != nil { reap() }
    }
  }

  /// Runs a child process.
  ///
  /// - Parameter body: gets what is to be told the number of the child, once it has one; returns when
  ///   the child has ended and its status was taken.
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

  /// Lets all orphans go that have ended.
  func reap() {
    state.withLock { state in
      // Nobody is born meanwhile.
      guard state.pendingSpawns == 0 else { return }
      while true {
        let child = linux_peek_ended_child()
        // Somebody waits for it, and comes soon; others may stand behind it.
        guard child > 0, !state.ownChildren.contains(child) else { return }
        waitpid(child, nil, WNOHANG)
      }
    }
  }
}
