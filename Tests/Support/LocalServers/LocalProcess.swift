import Core
import FoundationEssentials
import Glibc
import Subprocess
import SystemPackage

/// A child process that a test can observe, signal and await. ``LocalProcesses`` owns it.
package final class LocalProcess: Sendable {
  /// What to start.
  package struct Command: Sendable {
    /// Names the process in messages.
    package var name: String
    /// A path when it contains a slash, else a name that is looked up in `PATH`.
    package var executable: String
    package var arguments: [String]
    /// Added to the inherited environment.
    package var environment: [String: String]
    /// Installation advice for the error about a missing executable.
    package var installHint: String

    package init(
      name: String, executable: String, arguments: [String] = [],
      environment: [String: String] = [:], installHint: String = "build or install it"
    ) {
      self.name = name
      self.executable = executable
      self.arguments = arguments
      self.environment = environment
      self.installHint = installHint
    }
  }

  package enum Signal: Sendable, Hashable {
    case terminate, interrupt, hangUp
    case kill
    /// SIGSTOP: suspends the process; its sockets stay open.
    case stop
    /// SIGCONT.
    case resume
  }

  package enum ExitStatus: Sendable, Hashable {
    case exited(Int32)
    case signalled(Int32)
  }

  struct State: Sendable {
    var stage = Stage.starting
    var output = RecentLines()
  }

  enum Stage: Sendable {
    case starting
    case running(RunningProcess)
    /// Gone or about to be reaped: no signal may be sent to its number any more.
    case ending
    case ended(ExitStatus)
    case failed(LocalServersError)
  }

  package let command: Command
  let state = Observed(State())

  init(_ command: Command) {
    self.command = command
  }

  /// The PID while the process runs.
  package var processIdentifier: Int32? {
    if case .running(let process) = state.current.stage { process.identifier } else { nil }
  }

  /// How it ended; nil while it runs.
  package var exitStatus: ExitStatus? {
    if case .ended(let status) = state.current.stage { status } else { nil }
  }

  /// The last lines that it wrote to standard output and standard error, oldest first (at most
  /// ``RecentLines/limit``).
  package var output: [String] { state.current.output.lines }

  /// Sends a signal.
  ///
  /// - Returns: false when there is no process any more.
  @discardableResult
  package func signal(_ signal: Signal) -> Bool {
    state.update { state in
      if case .running(let process) = state.stage { process.send(signal) } else { false }
    }
  }

  /// Sends SIGKILL and waits until the process is gone.
  package func kill() async throws {
    signal(.kill)
    _ = try await waitForExit()
  }

  /// Sends SIGKILL to every process in a session.
  private static func killSession(_ session: Int32) {
    var killed: Set<Int32> = []
    // Repeats, because a process may fork between the listing and the signal.
    while true {
      let entries = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
      let members = Set(entries.compactMap { Int32($0) }.filter { getsid($0) == session })
      if members.isSubset(of: killed) { return }
      for member in members { Glibc.kill(member, SIGKILL) }
      killed.formUnion(members)
    }
  }

  /// Waits for the end of the process.
  ///
  /// - Throws: `CancellationError`; what kept the process from starting.
  package func waitForExit() async throws -> ExitStatus {
    let outcome: Result<ExitStatus, LocalServersError> = try await state.first { state in
      switch state.stage {
      case .ended(let status): .success(status)
      case .failed(let error): .failure(error)
      case .starting, .running, .ending: nil
      }
    }
    return try outcome.get()
  }

  /// Waits for a line of output that contains `text`; lines written before count too, as long as
  /// they are kept.
  ///
  /// - Throws: ``LocalServersError`` (`ended`) when the process ends without it.
  @discardableResult
  package func line(containing text: String) async throws -> String {
    let outcome: Result<String, LocalServersError> = try await state.first { [self] state in
      if let line = state.output.lines.last(where: { $0.contains(text) }) { return .success(line) }
      return switch state.stage {
      case .ended(let status): .failure(ended(status, state.output.lines))
      case .failed(let error): .failure(error)
      case .starting, .running, .ending: nil
      }
    }
    return try outcome.get()
  }

  /// What to report when the process should not have ended.
  package func ended(_ status: ExitStatus, _ lines: [String]) -> LocalServersError {
    LocalServersError(
      .ended, "\(command.name) ended (\(status)): \(lines.suffix(20).joined(separator: "\n"))")
  }

  // MARK: Suspending

  /// Suspends the process (SIGSTOP) and waits until it has stopped. Its sockets stay open.
  package func suspend() async throws {
    signal(.stop)
    try await withDeadline(.seconds(10), "\(command.name) is suspended") { [self] in
      while let identifier = processIdentifier, !Self.isStopped(identifier) {
        try await Task.sleep(for: .milliseconds(1))
      }
    }
  }

  /// Whether the process is stopped (`T` in `/proc/<pid>/stat`).
  static func isStopped(_ identifier: Int32) -> Bool {
    guard let file = fopen("/proc/\(identifier)/stat", "r") else { return true }
    defer { fclose(file) }
    var bytes = [UInt8](repeating: 0, count: 512)
    let count = fread(&bytes, 1, bytes.count, file)
    // The state follows the command, which is in parentheses.
    guard let end = bytes[..<count].lastIndex(of: UInt8(ascii: ")")), end + 2 < count else {
      return true
    }
    return bytes[end + 2] == UInt8(ascii: "T")
  }

  // MARK: Running

  /// Runs the process until it exits, or kills its session on cancellation. Registers it with
  /// `watchdog` first.
  func run(watchedBy watchdog: Watchdog) async {
    do {
      let result = try await Subprocess.run(
        configuration, input: .none, output: .sequence, error: .combinedWithOutput
      ) { execution in
        let identifier = execution.processIdentifier.value
        await watchdog.watch(identifier)
        move(
          to: .running(
            RunningProcess(identifier: identifier) { signal in
              (try? execution.send(signal: signal.subprocessSignal)) != nil
            }))
        await withTaskCancellationHandler {
          // A read error ends the output, not the process.
          try? await read(execution.standardOutput)
          await Self.waitUntilDead(identifier)
        } onCancel: {
          Self.killSession(identifier)
        }
        // The PID may be reused from now on.
        move(to: .ending)
        return identifier
      }
      await watchdog.forget(result.closureResult)
      move(to: .ended(ExitStatus(result.terminationStatus)))
    } catch let error as SubprocessError where error.code == .executableNotFound {
      fail(.missingExecutable, "\(command.executable) was not found: \(command.installHint)")
    } catch {
      fail(.system, "\(command.name) could not be run: \(error)")
    }
  }

  private func move(to stage: Stage) {
    state.update { $0.stage = stage }
  }

  private func fail(_ kind: LocalServersError.Kind, _ message: String) {
    move(to: .failed(LocalServersError(kind, message)))
  }

  private func read(_ output: SubprocessOutputSequence) async throws {
    defer { state.update { $0.output.finish() } }
    for try await buffer in output {
      let bytes = buffer.withUnsafeBytes { Array($0) }
      state.update { state in bytes.withUnsafeBytes { state.output.append($0) } }
    }
  }

  /// Waits until the process is a zombie that nobody has reaped yet. Its output has ended, so this
  /// is a moment, unless the process closed its output and lives on.
  private static func waitUntilDead(_ identifier: Int32) async {
    var pause = Duration.milliseconds(1)
    while !isDead(identifier) {
      // Cancelled: the scope kills the process, and nobody signals it any more.
      guard (try? await Task.sleep(for: pause)) != nil else { return }
      pause = min(pause * 2, .milliseconds(50))
    }
  }

  private static func isDead(_ identifier: Int32) -> Bool {
    var information = siginfo_t()
    let result = waitid(P_PID, id_t(identifier), &information, WEXITED | WNOHANG | WNOWAIT)
    return result != 0 || information.si_signo == SIGCHLD
  }

  private var configuration: Configuration {
    let executable: Executable =
      command.executable.contains("/")
      ? .path(FilePath(command.executable)) : .name(command.executable)
    var variables: [Environment.Key: String?] = [:]
    for (name, value) in command.environment {
      variables[Environment.Key(stringLiteral: name)] = value
    }
    var options = PlatformOptions()
    // A session of its own: Ctrl-C reaches this program only, and the watchdog does the rest.
    options.createSession = true
    return Configuration(
      executable: executable, arguments: Arguments(command.arguments),
      environment: .inherit.updating(variables), platformOptions: options)
  }
}

/// A handle for signalling a running process.
struct RunningProcess: Sendable {
  let identifier: Int32
  let send: @Sendable (LocalProcess.Signal) -> Bool
}

extension LocalProcess.Signal {
  fileprivate var subprocessSignal: Subprocess.Signal {
    switch self {
    case .terminate: .terminate
    case .interrupt: .interrupt
    case .hangUp: .terminalClosed
    case .kill: .kill
    case .stop: .suspend
    case .resume: .resume
    }
  }
}

extension LocalProcess.ExitStatus {
  fileprivate init(_ status: TerminationStatus) {
    self =
      switch status {
      case .exited(let code): .exited(code)
      case .signaled(let signal): .signalled(signal)
      }
  }
}
