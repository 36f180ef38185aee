import Core
import Glibc
import NIOCore
import NIOPosix
import ServiceKit
import Subprocess
import SystemPackage

/// One Chromium instance: its processes, its profile and its DevTools endpoint.
///
/// A ``BrowserPool`` owns it from launch to cleanup.
final class Browser: Sendable {
  enum Stage: Sendable, Hashable {
    case starting
    case ready(BrowserDetails)
    /// The browser's processes and files have been removed.
    case cleanedUp(End)
  }

  /// Why the browser is no longer running.
  enum End: Sendable, Hashable {
    /// The server stopped the browser.
    case stopped
    /// The browser crashed or failed to start, for the given reason.
    case failed(String)
  }

  private struct State: Sendable {
    var stage = Stage.starting
    /// The PID of the main process, which leads its own POSIX session (setsid(2)).
    var leader: Int32?
    var address: DevToolsAddress?
    /// The last lines of standard error.
    var lines: [String] = []
    var isStderrClosed = false
    var control: BrowserControl?
    /// Whether the browser has been asked to stop or has ended.
    var isEnding = false
    /// Set when the main process has exited or could not be spawned.
    var end: End?
  }

  let name: String
  private let tree: ProcessTree
  private let state = Observed(State())
  let startTime = ContinuousClock.now

  init(name: String, tree: ProcessTree) {
    self.name = name
    self.tree = tree
  }

  /// Requests termination without waiting for it.
  func stop() { state.update { $0.isEnding = true } }

  /// Waits until the browser's processes and files are removed.
  func waitUntilCleanedUp() async throws -> End {
    try await state.first { state in
      if case .cleanedUp(let end) = state.stage { end } else { nil }
    }
  }

  /// Waits until the browser has failed or its main process has exited.
  func waitUntilEnded() async throws -> End { try await state.first { $0.end } }

  /// Waits until the browser responds to commands. Throws ``BrowserError`` if it fails to start.
  func waitUntilReady() async throws -> BrowserDetails {
    let outcome: Result<BrowserDetails, BrowserError> = try await state.first { state in
      switch state.stage {
      case .starting: nil
      case .ready(let details): .success(details)
      case .cleanedUp(.stopped): .failure(BrowserError("the server is shutting down"))
      case .cleanedUp(.failed(let reason)): .failure(BrowserError(reason))
      }
    }
    return try outcome.get()
  }

  /// Nil unless the browser is ready.
  var details: BrowserDetails? {
    if case .ready(let details) = state.current.stage { details } else { nil }
  }

  var stage: Stage { state.current.stage }

  /// The server's own connection to the browser. Nil until the browser is ready.
  var control: BrowserControl? { state.current.control }

  /// Why the browser ended, or nil while it is running.
  var end: End? { state.current.end }

  /// Whether the browser has neither ended nor been asked to stop.
  var isUsable: Bool { !state.current.isEnding && end == nil }

  /// Whether the browser got far enough to report its DevTools address.
  var hasListened: Bool { state.current.address != nil }

  /// The last lines that the browser wrote to standard error.
  var recentOutput: String { state.current.lines.joined(separator: "\n") }

  private func record(line: String) {
    state.update { state in
      state.lines.append(line)
      if state.lines.count > 20 { state.lines.removeFirst() }
    }
  }

  /// Returns the memory of all its processes, in bytes. Blocks for a few milliseconds.
  func memory() -> Int { tree.memory(leader: state.current.leader) }

  // MARK: Running

  /// The settings and services that are needed to launch a browser.
  struct LaunchConfiguration: Sendable {
    let command: ChromiumCommand
    let directory: DataDirectory
    let reaper: OrphanReaper
    let eventLoopGroup: any EventLoopGroup
    /// The time limit from spawning the process to its first response.
    var startTimeout = Duration.seconds(30)
    /// The time limit for killing the remaining processes.
    var cleanupTimeout = Duration.seconds(5)
  }

  /// Runs the browser, then kills its processes and removes its files.
  ///
  /// - Returns: The number of processes that could not be killed.
  func run(on launch: LaunchConfiguration) async -> Int {
    let end = await supervise(on: launch)
    let leader = state.update { state in
      state.isEnding = true
      return state.leader
    }
    // An unstructured task, so that cleanup completes even if this task is cancelled.
    let survivors = await Task { [tree, name] in
      let survivors = await tree.kill(leader: leader, within: launch.cleanupTimeout)
      await launch.directory.remove(name)
      launch.reaper.reap()
      return survivors.count
    }.value
    state.update { $0.stage = .cleanedUp(end) }
    return survivors
  }

  /// Starts the main process and monitors it until it exits.
  private func supervise(on launch: LaunchConfiguration) async -> End {
    let directories: ChromiumCommand.Directories
    let output: (descriptor: Int32, channel: any Channel)
    do {
      directories = try await NIOThreadPool.singleton.runIfActive { [name] in
        try launch.directory.make(name)
      }
      output = try await BrowserStderrHandler.open(
        on: launch.eventLoopGroup.next(),
        .init(
          address: { [self] address in state.update { $0.address = address } },
          line: { [self] in record(line: $0) },
          end: { [self] in state.update { $0.isStderrClosed = true } }))
    } catch {
      let end = End.failed("the browser could not be started: \(error)")
      state.update { $0.end = end }
      return end
    }
    defer { output.channel.close(promise: nil) }
    return await withTaskGroup(of: Void.self) { group in
      group.addTask { [self] in await killOnStop() }
      group.addTask { [self] in
        guard let reason = await control(launch) else { return }
        // Record the reason before the kill, whose exit status would hide it.
        state.update { state in
          if state.end == nil { state.end = .failed(reason) }
          state.isEnding = true
        }
      }
      let end = await runProcess(directories, output.descriptor, launch)
      group.cancelAll()
      return state.update { state in
        let first = state.end ?? end
        state.end = first
        return first
      }
    }
  }

  /// Spawns the main process and waits for it to exit.
  private func runProcess(
    _ directories: ChromiumCommand.Directories, _ descriptor: Int32, _ launch: LaunchConfiguration
  ) async -> End {
    do {
      let killSwitch = try ProcessGroupKillSwitch()
      defer { killSwitch.trigger() }
      let status = try await launch.reaper.withChild { didSpawn in
        try await Subprocess.run(
          configuration(directories, launch), input: .none, output: .discarded,
          error: .fileDescriptor(
            FileDescriptor(rawValue: descriptor), closeAfterSpawningProcess: true)
        ) { [self] execution in
          let child = execution.processIdentifier.value
          killSwitch.arm(group: child)
          didSpawn(child)
          state.update { $0.leader = child }
        }.terminationStatus
      }
      if state.current.isEnding { return .stopped }
      if state.current.address == nil {
        // The reason for the failed start may still be in the stderr pipe.
        _ = try? await withDeadline(.now + .milliseconds(500)) { [self] in
          try await state.first { $0.isStderrClosed ? true : nil }
        }
      }
      return .failed(describe(status))
    } catch let error as SubprocessError where error.code == .executableNotFound {
      return .failed("executable not found: \(launch.command.executable)")
    } catch {
      return .failed("the browser could not be started: \(error)")
    }
  }

  private func describe(_ status: TerminationStatus) -> String {
    let last = state.current.lines.last.map { ": \($0)" } ?? ""
    return switch status {
    case .exited(let code): "the browser exited with status \(code)\(last)"
    case .signaled(let signal): "the browser was killed by signal \(signal)\(last)"
    }
  }

  private func configuration(
    _ directories: ChromiumCommand.Directories, _ launch: LaunchConfiguration
  ) -> Subprocess.Configuration {
    let command = launch.command
    var variables: [Environment.Key: String] = [:]
    for (name, value) in command.environment(
      directories, tree, inherited: ProcessEnvironment.current)
    {
      variables[Environment.Key(stringLiteral: name)] = value
    }
    var options = PlatformOptions()
    // The POSIX session ID is one of the ways to identify the browser's processes. A new session
    // is also a new process group, which the kill switch needs.
    options.createSession = true
    return Subprocess.Configuration(
      executable: command.executable.contains("/")
        ? .path(FilePath(command.executable)) : .name(command.executable),
      arguments: Arguments(
        command.arguments(directories, hasSharedMemory: SharedMemory.isSufficient())),
      environment: .custom(variables), workingDirectory: FilePath(directories.home),
      platformOptions: options)
  }

  private func killOnStop() async {
    // If the process does not exist yet, this waits for its PID.
    guard let leader = try? await state.first(where: { $0.isEnding ? $0.leader : nil }) else {
      return
    }
    // Survivors are killed again after the main process has exited.
    _ = await tree.kill(leader: leader, within: .seconds(5))
  }

  /// Opens the control connection and runs it until it ends.
  ///
  /// - Returns: Why the browser is unusable, or nil if it is already ending.
  private func control(_ launch: LaunchConfiguration) async -> String? {
    let start = ContinuousClock.now + launch.startTimeout
    do {
      let address = try await withDeadline(start) { [self] in
        try await state.first { $0.address }
      }
      try await BrowserControl.run(
        address, deadline: start, on: launch.eventLoopGroup
      ) { [self] control, version in
        state.update { state in
          guard case .starting = state.stage else { return }
          state.control = control
          state.stage = .ready(BrowserDetails(address: address, version: version))
        }
      }
      return nil
    } catch is CancellationError {
      return nil
    } catch is DeadlineExceededError {
      return "the browser did not respond within \(launch.startTimeout.text)"
    } catch {
      // If the process has exited, its exit status is the better reason, and cancels this wait.
      guard (try? await Task.sleep(for: .seconds(1))) != nil else { return nil }
      return "the browser is not responding: \(error)"
    }
  }
}

/// The endpoint and version of a running browser.
struct BrowserDetails: Sendable, Hashable {
  let address: DevToolsAddress
  var version: BrowserVersion
}

/// The result of `Browser.getVersion`.
struct BrowserVersion: Sendable, Hashable {
  var product = ""
  var protocolVersion = ""
  var revision = ""
  var userAgent = ""
  var jsVersion = ""
}

/// Why a browser is unavailable, as a message for clients and logs.
struct BrowserError: Error, Hashable, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
