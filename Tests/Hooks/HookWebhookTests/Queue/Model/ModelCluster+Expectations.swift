import Testing

extension ModelCluster {
  /// Submits a Job for each name.
  func submit(_ names: String..., defect: ModelJob.Defect? = nil, timeout: Int? = nil) {
    for name in names {
      submit(
        ModelJob(name) {
          $0.defect = defect
          $0.startTimeout = timeout
        })
    }
  }

  /// Runs until these applications have started, in this order.
  func expect(
    _ expected: [String], within seconds: Double, sourceLocation: SourceLocation = #_sourceLocation
  ) async throws {
    try await run(within: seconds) { starts.count >= expected.count }
    #expect(starts == expected, sourceLocation: sourceLocation)
    #expect(checker.violation == nil, sourceLocation: sourceLocation)
  }

  /// Keeps ordinary Jobs waiting until a condition is true, and returns whether that was in time.
  @discardableResult
  func runBusy(within seconds: Double, jobSeconds: Double = 8, until isDone: () -> Bool)
    async throws -> Bool
  {
    let end = now + seconds
    while !isDone(), now < end {
      let busy = jobs.filter { $0.name.hasPrefix("busy") }
      for job in busy where job.hasEnded { try await delete(job) }
      for number in stride(from: busy.count(where: \.isSuspended), through: hooks[0].limit, by: 1) {
        submit(ModelJob("busy\(now)-\(number)") { $0.seconds = jobSeconds })
      }
      try await run(within: min(jobSeconds / 2, end - now), until: isDone)
    }
    return isDone()
  }
}
