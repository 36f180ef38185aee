import LocalServers

/// Starts `file-store-worker`.
struct FileStoreProcess {
  static let executable = "\(Repository.programs)/file-store-worker"

  let processes: LocalProcesses

  func start(_ arguments: String...) async throws -> LocalProcess {
    try await processes.start(
      LocalProcess.Command(
        name: "file-store-worker", executable: Self.executable, arguments: arguments))
  }
}
