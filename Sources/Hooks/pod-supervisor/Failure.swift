import Glibc
import GrantFile

/// Why the program exits with a status of its own.
struct Failure: Error {
  let message: String
  let exitCode: Int32

  init(_ message: String, exitCode: Int32 = 1) {
    self.message = message
    self.exitCode = exitCode
  }

  /// Describes the current `errno`.
  static func cannot(_ action: @autoclosure () -> String, exitCode: Int32 = 1) -> Failure {
    let reason = String(cString: strerror(errno))
    return Failure("cannot \(action()): \(reason)", exitCode: exitCode)
  }

  static func usage(_ problem: String) -> Failure {
    Failure("\(problem); see pod-supervisor --help", exitCode: 2)
  }

  static func fenced(_ reason: FenceState.Reason, by directory: SupervisorDirectory) -> Failure {
    Failure(directory.fencedMessage(reason.rawValue), exitCode: SupervisorDirectory.fencedExitCode)
  }
}
