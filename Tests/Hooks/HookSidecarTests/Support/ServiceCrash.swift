import ServiceLifecycle

extension Service {
  /// Runs the service until `moment` returns, and then cancels it, as if its process had crashed.
  func crash(after moment: () async throws -> Void) async rethrows {
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try? await self.run() }
      try await moment()
    }
  }
}
