import JSON
import LocalKubelet
import LocalServers

/// The exit status and output of a command.
struct FinishedCommand: Sendable {
  let status: LocalProcess.ExitStatus
  /// Standard output and standard error.
  let lines: [String]

  var text: String { lines.joined(separator: "\n") }
  var json: JSONValue? { try? JSONValue(parsing: text) }

  /// Whether it failed on a one-second limit that no option changes: that for connecting to Redis,
  /// or that of `sidecar check`. Such a command has changed nothing.
  fileprivate var hitFixedTimeout: Bool {
    status == .exited(1) && text.contains(#/ within 1(s|\.0 seconds)\b/#)
  }
}

extension LocalProcesses {
  /// Runs a hook's executable to its end, and again if a stall tripped one of its fixed timeouts.
  func run(
    _ arguments: [String], of program: HookProgram = .exactlyOne,
    environment: [String: String] = [:]
  ) async throws -> FinishedCommand {
    let command = LocalProcess.Command(
      name: arguments.joined(separator: " "), executable: HookExecutables.built[program],
      arguments: arguments, environment: longStoreTimeouts.merging(environment) { $1 })
    return try await poll("\(arguments) ends") { () -> FinishedCommand? in
      let process = try await self.start(command)
      let status = try await process.waitForExit()
      let finished = FinishedCommand(status: status, lines: process.output)
      return finished.hitFixedTimeout ? nil : finished
    }
  }

  /// The `status` of a lock on the given servers; `nil` while they are unavailable.
  func status(_ key: String, _ redis: [RedisServer]) async throws -> JSONValue? {
    let command = try await run([
      "status", key, "--output", "json", "--redis-addresses",
      redis.map(\.address).joined(separator: ","),
    ])
    guard command.status == .exited(0) else { return nil }
    return command.json?.array?.first
  }
}

extension HookExecutables {
  /// The executables under test.
  static let built = HookExecutables(directory: Repository.programs)
}
