import LocalServers
import Testing

@testable import ResumableStreams

/// Where streams lie in tests of what holds everywhere.
enum StreamSetting: String, Sendable, CaseIterable, CustomTestStringConvertible {
  case memory
  case redis
  /// The oldest version that is supported.
  case redis6

  var testDescription: String { rawValue }
}

/// Who writes and who reads: two replicas where there can be two.
struct Sides: Sendable {
  let writing: ResumableStreams
  let reading: ResumableStreams
}

/// Runs `body` in a setting.
func withSides<Result: Sendable>(
  _ setting: StreamSetting, limits: BufferLimits = BufferLimits(),
  _ body: (Sides) async throws -> Result
) async throws -> Result {
  switch setting {
  case .memory:
    let streams = ResumableStreams(store: MemoryEntryStore(limits: limits))
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await streams.run() }
      return try await body(Sides(writing: streams, reading: streams))
    }
  case .redis, .redis6:
    let settings: RedisServer.Settings = setting == .redis6 ? .redis6() : .init()
    return try await withReplicas(2, settings: settings, limits: limits) { _, replicas in
      try await body(Sides(writing: replicas[0].streams, reading: replicas[1].streams))
    }
  }
}
