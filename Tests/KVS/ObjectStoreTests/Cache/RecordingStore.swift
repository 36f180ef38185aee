import Core
import ObjectStore
import ServiceLifecycle

/// Records the reads of a store, and can hold their results back.
struct RecordingStore: ObjectStore {
  let base: MemoryObjectStore
  let requests = Observed<[String]>([])
  let isPaused = Observed(false)
  let pausesHeads = Observed(false)

  func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    try await base.read(key, request) { result in
      requests.update { $0.append("read") }
      _ = try await isPaused.first { $0 ? nil : true }
      return try await use(result)
    }
  }

  func head(_ key: ObjectKey, _ request: ReadRequest) async throws(ObjectStoreError) -> HeadResult {
    requests.update { $0.append("head") }
    _ = try? await pausesHeads.first { $0 ? nil : true }
    return try await base.head(key, request)
  }

  func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    try await base.write(key, request, from: source)
  }

  func delete(_ key: ObjectKey, if condition: WriteCondition) async throws(ObjectStoreError) {
    try await base.delete(key, if: condition)
  }

  func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await base.list(request)
  }

  func check() async throws(ObjectStoreError) {}

  func run() async throws { try await base.run() }
}
