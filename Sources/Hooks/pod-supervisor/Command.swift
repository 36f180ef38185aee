import Glibc
import GrantFile

/// The end of this process's arguments. They are not converted to strings, so that bytes that are
/// not UTF-8 stay unchanged.
struct Command {
  private let arguments: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
  private let index: Int
  private let program: String

  private static let tiniNames = ["tini", "tini-static", "docker-init"]

  init(startingAt index: Int) {
    arguments = CommandLine.unsafeArgv + index
    self.index = index
    program = CommandLine.arguments[index]
  }

  /// Whether the command runs another hook's supervisor.
  var isSupervisor: Bool { program.hasSuffix("/" + SupervisorDirectory.programName) }

  /// The options of another hook's supervisor, if the command runs one. A program of another size
  /// is from another release, and does not count.
  var nestedSupervisor: Options? {
    guard isSupervisor, let size = Self.size(of: program),
      size == Self.size(of: CommandLine.arguments[0]),
      case .run(let options)? = try? Invocation(CommandLine.arguments[index...])
    else { return nil }
    return options
  }

  private static func size(of path: String) -> off_t? {
    var status = stat()
    return stat(path, &status) == 0 ? status.st_size : nil
  }

  /// Erases all of this process's arguments, so that `pgrep -f` and `pkill -f` do not mistake it for
  /// the application. The command cannot be executed afterwards.
  func hideFromProcessList() {
    for index in 1..<Int(CommandLine.argc) {
      guard let argument = CommandLine.unsafeArgv[index] else { continue }
      argument.update(repeating: 0, count: strlen(argument))
    }
  }

  /// Replaces this process with the command. Returns only on failure, with a shell's exit codes.
  func execute() -> Failure {
    // Without this, tini warns that it is not PID 1.
    if let name = program.split(separator: "/").last, Self.tiniNames.contains(String(name)) {
      setenv("TINI_SUBREAPER", "1", 0)
    }
    if let file = arguments.pointee { execvp(file, arguments) }
    let exitCode: Int32 = errno == ENOENT || errno == ENOTDIR ? 127 : 126
    return .cannot("run '\(program)'", exitCode: exitCode)
  }
}
