import Core
import CLinux
import Glibc
import ServiceKit

/// Makes the kernel kill a process group when this process ends, even by SIGKILL.
///
/// It holds both ends of a pipe in signal-driven mode (`O_ASYNC` in fcntl(2)). When one end closes,
/// the kernel signals the owner of the other, which is the group. Both ends are set up, because an
/// exiting process closes them in no defined order.
///
/// Unlike `PR_SET_PDEATHSIG`, this reaches the children of a launch script, and does not depend on
/// the spawning thread. It needs no cooperation, so it also ends stopped and hung processes.
struct ProcessGroupKillSwitch: Sendable {
  /// `F_SETSIG`, which Glibc declares only with `_GNU_SOURCE`.
  private static let setSignal: Int32 = 10

  private let ends: [Int32]

  /// Opens the pipe. The caller must call ``trigger()`` exactly once.
  init() throws(BrowserError) {
    var ends: [Int32] = [-1, -1]
    guard linux_pipe(&ends) == 0 else {
      throw BrowserError("cannot create a pipe: \(SystemError.text(errno))")
    }
    self.ends = ends
  }

  /// Selects the process group to kill. Does nothing if the group no longer exists.
  func arm(group: Int32) {
    for end in ends {
      _ = fcntl(end, F_SETOWN, -group)
      _ = fcntl(end, Self.setSignal, SIGKILL)
      _ = fcntl(end, F_SETFL, O_ASYNC)
    }
  }

  /// Closes the pipe, which kills the group. A later group that reuses its ID is not affected.
  func trigger() {
    for end in ends { close(end) }
  }
}
