import Glibc

/// The end of this process's arguments. They are not converted to strings, so that bytes that are
/// not UTF-8 stay unchanged.
struct Command {
  private let arguments: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>
  private let program: String

  init(startingAt index: Int) {
    arguments = CommandLine.unsafeArgv + index
    program = CommandLine.arguments[index]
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
    if let file = arguments.pointee { execvp(file, arguments) }
    let exitCode: Int32 = errno == ENOENT || errno == ENOTDIR ? 127 : 126
    return .cannot("run '\(program)'", exitCode: exitCode)
  }
}
