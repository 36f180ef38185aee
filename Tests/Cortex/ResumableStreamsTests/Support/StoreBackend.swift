import LocalServers
import Testing

@testable import ResumableStreams

/// The stores that shared tests run against.
enum StoreBackend: String, Sendable, CaseIterable, CustomTestStringConvertible {
  case memory
  case redis
  /// The oldest version that is supported.
  case redis6
  case redis8

  var testDescription: String { rawValue }
}

/// The writing and reading sides. With Redis they are separate replicas.
struct StreamEndpoints: Sendable {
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

/// Runs `body` against a store.
func withEndpoints<Result: Sendable>(
  _ backend: StoreBackend, limits: BufferLimits = BufferLimits(),
  _ body: (StreamEndpoints) async throws -> Result
) async throws -> Result {
  switch backend {
  case .memory:
    let streams = ResumableStreams(store: MemoryEntryStore(limits: limits))
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try await streams.run() }
      return try await body(StreamEndpoints(writing: streams, reading: streams))
    }
  case .redis, .redis6, .redis8:
    let settings: RedisServer.Settings =
      backend == .redis6 ? .redis6() : backend == .redis8 ? .redis8() : .init()
    return try await withReplicas(2, settings: settings, limits: limits) { _, replicas in
      try await body(
        StreamEndpoints(
          writing: replicas[0].streams, reading: replicas[1].streams, replica: replicas[0]))
    }
  }
}
