import LocalKubelet
import LocalServers
import Testing

/// What the executables say of themselves: to the pages of docs/reference, and to shells.
@Suite struct ReferenceTests {
  private func run(_ program: String, _ arguments: [String]) async throws -> (
    status: LocalProcess.ExitStatus, lines: [String]
  ) {
    try await withLocalProcesses { processes in
      let process = try await processes.start(
        LocalProcess.Command(name: program, executable: program, arguments: arguments))
      let status = try await withDeadline(.seconds(120), "\(program) ends") {
        try await process.waitForExit()
      }
      return (status, process.output)
    }
  }

  /// `make reference` mends it, and the output says so.
  @Test func thePagesSayWhatTheExecutablesSay() async throws {
    let script = try PythonClients.repository(with: "scripts/generate-reference")
    let (status, lines) = try await run(
      "python3",
      ["\(script)/scripts/generate-reference", "--check", HookExecutables.built().directory])
    #expect(status == .exited(0), "\(lines.joined(separator: "\n"))")
  }

  @Test(arguments: [
    (["exactly-one-pod-hook", "st"], "status"),
    (["exactly-one-pod-hook", "status", "--redis-ad"], "--redis-addresses"),
    (["exactly-one-pod-hook", "status", "--output", "y"], "yaml"),
    (["http-kvs", "--log-level", "not"], "notice"),
  ])
  func bashCompletes(words: [String], to offer: String) async throws {
    let root = try PythonClients.repository(with: "Tests/ShellCompletions/complete.sh")
    let directory = try HookExecutables.built().directory
    let (status, lines) = try await run(
      "bash",
      ["\(root)/Tests/ShellCompletions/complete.sh", "\(directory)/\(words[0])"]
        + words.dropFirst())
    #expect(status == .exited(0))
    #expect(lines == [offer])
  }
}
