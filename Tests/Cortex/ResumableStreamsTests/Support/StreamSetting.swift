import LocalServers
import Testing

@testable import ResumableStreams

/// Where streams lie in tests of what holds everywhere.
enum StreamSetting: String, Sendable, CaseIterable, CustomTestStringConvertible {
  case memory
  case redis
  /// The oldest version that is supported.
  case redis6
  case redis8

  var testDescription: String { rawValue }
}

/// Who writes and who reads: two replicas where there can be two.
struct Sides: Sendable {
  let writing: ResumableStreams
  let reading: ResumableStreams
  /// The replica that writes; nil in memory.
  var replica: Replica?

  /// Begins a stream and waits until the reading side can find it.
  func begin(owner: String) async throws -> StreamWriter {
    guard let replica else { return writing.begin(owner: owner) }
    return try await replica.begin(owner: owner)
  }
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
  case .redis, .redis6, .redis8:
    let settings: RedisServer.Settings =
      setting == .redis6 ? .redis6() : setting == .redis8 ? .redis8() : .init()
    return try await withReplicas(2, settings: settings, limits: limits) { _, replicas in
      try await body(
        Sides(writing: replicas[0].streams, reading: replicas[1].streams, replica: replicas[0]))
    }
  }
}
