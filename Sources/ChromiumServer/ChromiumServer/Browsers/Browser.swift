import Core
import Glibc
import NIOCore
import NIOPosix
import ServiceKit
import Subprocess
import SystemPackage

/// One browser: its processes, its profile, and where it speaks.
///
/// It belongs to the ``BrowserPool`` that runs it, from ``Stage/starting`` to `Stage.gone`.
final class Browser: Sendable {
  enum Stage: Sendable, Hashable {
    case starting
    case ready(BrowserDetails)
    /// Its processes and files are gone.
    case cleanedUp(End)
  }

  enum End: Sendable, Hashable {
    /// Somebody wanted it.
    case stopped
    /// It ended by itself, or did not come up. In words.
    case failed(String)
  }

  private struct State: Sendable {
    var stage = Stage.starting
    /// Its first process, with which its session of processes began.
    var leader: Int32?
    var address: DevToolsAddress?
    /// The last lines of what it said.
    var lines: [String] = []
    /// Nothing more will come.
    var isStderrClosed = false
    /// How this process tells it something itself, while it can be used.
    var control: BrowserControl?
    /// Somebody wants it to end, or it has.
    var isEnding = false
    /// Its first process has ended, or there was none.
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

  /// Ends it, soon.
  func stop() { state.update { $0.isEnding = true } }

  /// Returns when nothing is left of it.
  func waitUntilCleanedUp() async throws -> End {
    try await state.first { state in
      if case .cleanedUp(let end) = state.stage { end } else { nil }
    }
  }

  /// Returns when it cannot be used any more.
  func waitUntilEnded() async throws -> End { try await state.first { $0.end } }

  /// Returns when it can be used.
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

  /// Nil unless it can be used now.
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

  /// The last lines that the browser wrote to standard error.
  var recentOutput: String { state.current.lines.joined(separator: "\n") }

  private func note(line: String) {
    state.update { state in
      state.lines.append(line)
      if state.lines.count > 20 { state.lines.removeFirst() }
    }
  }

  /// Of all its processes, in bytes. Blocks for some milliseconds.
  func memory() -> Int { tree.memory(leader: state.current.leader) }

  // MARK: Running

  /// What a browser is run with.
  struct LaunchConfiguration: Sendable {
    let command: ChromiumCommand
    let directory: DataDirectory
    let reaper: OrphanReaper
    let eventLoopGroup: any EventLoopGroup
    /// From the start of the process until it answers.
    var startTimeout = Duration.seconds(30)
    /// From its end until nothing is left.
    var cleanupTimeout = Duration.seconds(5)
  }

  /// Runs the browser, and returns when nothing is left of it: neither files nor processes.
  ///
  /// - Returns: how many processes could not be killed.
  func run(on launch: LaunchConfiguration) async -> Int {
    let end = await supervise(on: launch)
    let leader = state.update { state in
      state.isEnding = true
      return state.leader
    }
    // What was begun is ended, also when this task is cancelled meanwhile: a task of its own, which
    // this one waits for.
    let survivors = await Task { [tree, name] in
      let survivors = await tree.kill(leader: leader, within: launch.cleanupTimeout)
      await launch.directory.remove(name)
      launch.reaper.reap()
      return survivors.count
    }.value
    state.update { $0.stage = .cleanedUp(end) }
    return survivors
  }

  /// Until its first process has ended.
  private func supervise(on launch: LaunchConfiguration) async -> End {
    let directories: ChromiumCommand.Directories
    let output: (descriptor: Int32, channel: any Channel)
    do {
      directories = try launch.directory.make(name)
      output = try await BrowserStderrHandler.open(
        on: launch.eventLoopGroup.next(),
        .init(
          address: { [self] address in state.update { $0.address = address } },
          line: { [self] in note(line: $0) },
          end: { [self] in state.update { $0.isStderrClosed = true } }))
    } catch {
      let end = End.failed("the browser could not be started:  \(error)")
      state.update { $0.end = end }
      return end
    }
    defer { output.channel.close(promise: nil) }
    return await withTaskGroup(of: Void.self) { group in
      group.addTask { [self] in await killOnStop() }
      group.addTask { [self] in
        guard let reason = await control(launch) else { return }
        // Why it has to end, before it has.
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

  /// The first process, from its start to its end.
  private func runProcess(
    _ directories: ChromiumCommand.Directories, _ descriptor: Int32, _ launch: LaunchConfiguration
  ) async -> End {
    do {
      let status = try await launch.reaper.withChild { didSpawn in
        try await Subprocess.run(
          configuration(directories, launch), input: .none, output: .discarded,
          error: .fileDescriptor(
            FileDescriptor(rawValue: descriptor), closeAfterSpawningProcess: true)
        ) { [self] execution in
          let child = execution.processIdentifier.value
          didSpawn(child)
          state.update { $0.leader = child }
        }.terminationStatus
      }
      if state.current.isEnding { return .stopped }
      if state.current.address == nil {
        // Why it did not come up may still be on its way.
        _ = try? await withDeadline(.now + .milliseconds(500)) { [self] in
          try await state.first { $0.isStderrClosed ? true : nil }
        }
      }
      return .failed(describe(for: status))
    } catch let error as SubprocessError where error.code == .executableNotFound {
      return .failed("executable not found: \(launch.command.executable)")
    } catch {
      return .failed("the browser could not be started:  \(error)")
    }
  }

  private func describe(for status: TerminationStatus) -> String {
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
    // By which its processes are known too.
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
    // There may be no process yet: it is killed as soon as it is there.
    guard let leader = try? await state.first(where: { $0.isEnding ? $0.leader : nil }) else {
      return
    }
    // Those that are left are looked for again when the first process has ended.
    _ = await tree.kill(leader: leader, within: .seconds(5))
  }

  /// Waits until the browser answers, and as long as it does.
  ///
  /// - Returns: why it is of no use; nil: it ends, or has been asked to.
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
    } catch is DeadlinePassed {
      return "the browser did not respond within \(launch.startTimeout.text)"
    } catch {
      // If it has ended, its process says why, and cancels this.
      guard (try? await Task.sleep(for: .seconds(1))) != nil else { return nil }
      return "the browser is not responding: \(error)"
    }
  }
}

/// What a browser says of itself.
struct BrowserDetails: Sendable, Hashable {
  let address: DevToolsAddress
  /// As `Browser.getVersion` answers.
  var version: BrowserVersion
}

/// https://chromedevtools.github.io/devtools-protocol/tot/Browser/#method-getVersion
struct BrowserVersion: Sendable, Hashable {
  var product = ""
  var protocolVersion = ""
  var revision = ""
  var userAgent = ""
  var jsVersion = ""
}

/// Why there is no browser, in words for clients and logs.
struct BrowserError: Error, Hashable, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
