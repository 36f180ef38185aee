import LocalKubelet
import LocalServers
import Testing

import func Glibc.access
import let Glibc.F_OK

/// Tests written in Python, for the clients that people use there: modules of `unittest` in a folder
/// of `Tests`, which start the built executable themselves.
enum PythonClients {
  /// Runs a module; what it says is the failure if it does not end well.
  ///
  /// - Parameters:
  ///   - executable: its variable, and the name of the program; nil: none of ours is needed.
  static func run(
    _ module: String, in folder: String, executable: (variable: String, name: String)? = nil,
    environment: [String: String] = [:], within limit: Duration = .seconds(600)
  ) async throws {
    let root = try repository(with: "Tests/\(folder)/\(module).py")
    var environment = environment
    if let executable {
      let directory = try HookExecutables.built().directory
      environment[executable.variable] = "\(directory)/\(executable.name)"
    }
    try await withLocalProcesses { [environment] processes in
      let tests = try await processes.start(
        LocalProcess.Command(
          name: module, executable: "\(root)/.build/venv/bin/python",
          arguments: [
            "-B", "-W", "ignore", "-m", "unittest", "discover", "-s", "\(root)/Tests/\(folder)",
            "-p", "\(module).py",
          ],
          environment: environment, installHint: "run scripts/install-test-dependencies"))
      let status = try await withDeadline(limit, "\(module) ends") {
        try await tests.waitForExit()
      }
      #expect(status == .exited(0), "\(tests.output.joined(separator: "\n"))")
    }
  }

  /// The folder of the package that this file belongs to.
  static func repository(
    with path: String, _ file: String = #filePath
  ) throws -> String {
    let root = "/" + file.split(separator: "/").dropLast(4).joined(separator: "/")
    try #require(access("\(root)/\(path)", F_OK) == 0)
    return root
  }
}
