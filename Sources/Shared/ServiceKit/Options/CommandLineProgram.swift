package import ArgumentParser
import CLinux
import Core
import Glibc

/// Runs a command and maps its result to an exit code and messages on standard error.
///
/// | ended with | exit code | standard error |
/// | --- | --- | --- |
/// | nothing thrown, `--help`, `--version` | 0 | – |
/// | wrong arguments, ``UsageError`` | 64 | one line for each invalid option |
/// | ``ExitWithCode`` | its code | – |
/// | ``FatalError`` or any other error | 1 | `error: …`, one line |
package enum CommandLineProgram {
  /// The version for `--version` and `hippocampus_build_info`, from the file `VERSION`.
  package static let version = String(
    String(cString: hippocampus_version_file()).prefix(while: { !$0.isWhitespace }))

  /// Runs the command that the arguments name, then exits.
  package static func main(
    _ root: any ParsableCommand.Type, refusing settings: [OriginalSetting]
  ) async -> Never {
    let code = await run(root, arguments: Array(processArguments.dropFirst()), refusing: settings)
    fflush(nil)
    exit(code)
  }

  /// The program's name and arguments.
  ///
  /// `CommandLine.arguments` is empty if a library in `LD_PRELOAD` has added an environment
  /// variable (https://github.com/swiftlang/swift/issues/76080). The kernel's copy is used then.
  private static var processArguments: [String] {
    guard CommandLine.arguments.isEmpty,
      let bytes = try? SmallFile.read("/proc/self/cmdline", limit: 8 << 20)
    else { return CommandLine.arguments }
    // Each argument ends with a NUL byte.
    return bytes.split(separator: 0, omittingEmptySubsequences: false).dropLast()
      .map { String(decoding: $0, as: UTF8.self) }
  }

  /// Runs the command that the arguments name and returns the exit code.
  ///
  /// - Parameters:
  ///   - root: The root command.
  ///   - arguments: The arguments without the program name.
  ///   - environment: The variables that options fall back to.
  ///   - settings: The flags and variables that stop the program, except to print its help.
  ///   - output: Receives the text for standard output, including newlines.
  ///   - errors: Receives the text for standard error, including newlines.
  package static func run(
    _ root: any ParsableCommand.Type, arguments: [String],
    environment: [String: String] = ProcessEnvironment.current,
    refusing settings: [OriginalSetting] = [],
    output: (String) -> Void = { StandardStream.write($0, to: STDOUT_FILENO) },
    errors: (String) -> Void = { StandardStream.write($0, to: STDERR_FILENO) }
  ) async -> Int32 {
    let refusals = settings.compactMap { $0.error(arguments: arguments, environment: environment) }
    guard refusals.isEmpty || arguments.contains(where: ["--help", "-h", "--version"].contains)
    else {
      for line in refusals { errors("error: \(line)\n") }
      return ExitCode.validationFailure.rawValue
    }
    let arguments = movingSubcommandFirst(in: arguments, of: root)
    let context = OptionContext(arguments: arguments, environment: environment)
    do {
      try await OptionContext.$current.withValue(context) {
        var command = try await parseWithFlagValues(root, arguments)
        // For `--help`, the parser validates the options and then returns its own help command.
        let commandType = type(of: command)
        if commandType.configuration.commandName != "help" {
          try RepeatedOptions.check(arguments, of: root)
          try context.finish(commandType)
        }
        if var asynchronous = command as? any AsyncParsableCommand {
          try await asynchronous.run()
        } else {
          try command.run()
        }
      }
      return 0
    } catch let error as ExitWithCode {
      return error.code
    } catch let error as UsageError {
      for line in context.namingVariables(in: error).errors { errors("error: \(line)\n") }
      return ExitCode.validationFailure.rawValue
    } catch let error as FatalError {
      errors("error: \(error.message.oneLine(to: 4000))\n")
      return 1
    } catch {
      return report(error, of: root, output: output, errors: errors)
    }
  }

  /// Accepts a subcommand's options before its name, as Cobra does for Kubernetes programs.
  private static func movingSubcommandFirst(
    in arguments: [String], of root: any ParsableCommand.Type
  ) -> [String] {
    let configuration = root.configuration
    guard configuration.defaultSubcommand == nil, arguments.first?.hasPrefix("--") == true,
      let index = arguments.firstIndex(
        where: configuration.subcommands.map { $0._commandName }.contains)
    else { return arguments }
    return [arguments[index]] + arguments[..<index] + arguments[(index + 1)...]
  }

  /// Also accepts `--flag=true` and `--flag=false`. The parser rejects both, so a command line
  /// without them does not pay for the translation.
  private static func parseWithFlagValues(
    _ root: any ParsableCommand.Type, _ arguments: [String]
  ) async throws -> any ParsableCommand {
    do {
      return try await parse(root, arguments)
    } catch  where root.exitCode(for: error) != .success {
      return try await parse(root, BooleanFlags.removingValues(from: arguments, of: root))
    }
  }

  private static func parse(
    _ root: any ParsableCommand.Type, _ arguments: [String]
  ) async throws -> any ParsableCommand {
    if let asynchronous = root as? any AsyncParsableCommand.Type {
      return try await asynchronous.asyncParseAsRoot(arguments)
    }
    return try root.parseAsRoot(arguments)
  }

  /// Reports the argument parser's errors and any unexpected error.
  private static func report(
    _ error: any Error, of root: any ParsableCommand.Type,
    output: (String) -> Void, errors: (String) -> Void
  ) -> Int32 {
    let code = root.exitCode(for: error)
    let message = root.message(for: error)
    if code == .success {
      if !message.isEmpty { output(message + "\n") }
    } else if !message.isEmpty {
      errors("error: \(message.oneLine(to: 4000))\n")
    }
    return code.rawValue
  }
}

/// Unbuffered output of commands. Unlike logging, it waits for a slow reader.
package enum StandardStream {
  /// Writes all of `text`. Returns `false` on an error, such as a closed pipe.
  @discardableResult
  package static func write(_ text: String, to descriptor: Int32) -> Bool {
    var rest = Array(text.utf8)[...]
    while !rest.isEmpty {
      let written = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      if written > 0 {
        rest.removeFirst(written)
      } else if written < 0, errno == EAGAIN {
        var state = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        poll(&state, 1, 1000)
      } else if written < 0, errno != EINTR {
        return false
      }
    }
    return true
  }
}
