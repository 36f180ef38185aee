import LocalServers
import Logging
import ObjectStore
import ServiceLifecycle
import TestSupport
import Testing

/// The backends that the conformance suites run against.
enum StoreKind: String, CaseIterable, Sendable, CustomTestStringConvertible {
  case memory
  case file
  case minio
  case seaweedfs

  var testDescription: String { rawValue }

  /// The maximum delay after a lost race, in milliseconds. On a slow backend, immediate retries
  /// would only delay the winner.
  var conflictBackoff: Int {
    switch self {
    case .memory, .file: 0
    case .minio, .seaweedfs: Soak.size(50, soaking: 300)
    }
  }

  /// The largest value that the backend handles within the time of a test.
  var largeSize: Int {
    switch self {
    case .memory: Soak.size(16 << 20, soaking: 64 << 20)
    case .file: Soak.size(32 << 20, soaking: 1 << 30)
    case .minio, .seaweedfs: Soak.size(20 << 20, soaking: 256 << 20)
    }
  }

  var hasConditionalDeletes: Bool { self != .minio }

  /// Whether the store must refuse to write a key. Stated independently of the store's own rules.
  func refusesName(_ key: String) -> Bool {
    let segments = key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
      .map { String(decoding: $0, as: UTF8.self) }
    let isNoPath = segments.dropLast().contains("") || segments.contains { $0.utf8.count > 255 }
    switch self {
    case .memory, .file: return false
    case .minio:
      let visible = segments.map { $0.drop(while: \.isWhitespace).reversed() }
        .map { String($0.drop(while: \.isWhitespace)) }
      return isNoPath || visible.contains(".") || visible.contains("..")
        || segments.contains { $0.hasSuffix("__XLDIR__") }
    case .seaweedfs:
      return isNoPath || segments.last == "" || key.utf8.contains(UInt8(ascii: "\\"))
        || segments.contains(".uploads")
        || segments.dropLast().contains { $0.hasSuffix(".versions") }
    }
  }

  /// Whether the store must refuse to write a key because another is above or below it.
  func refusesNesting(_ key: String, among others: some Sequence<Bytes>) -> Bool {
    guard self == .minio || self == .seaweedfs else { return false }
    let slash = [UInt8(ascii: "/")]
    let bytes = Bytes(key).bytes
    return others.contains {
      $0.bytes.starts(with: bytes + slash) || bytes.starts(with: $0.bytes + slash)
    }
  }
}

extension ObjectStore {
  /// Writes each key that a store of this kind accepts, and expects the others to be refused.
  ///
  /// - Returns: The keys that were stored.
  @discardableResult
  func putAll(_ keys: [String], on kind: StoreKind) async throws -> [String] {
    var stored: [String] = []
    for key in keys {
      var expected: ObjectStoreError.Kind?
      if kind.refusesNesting(key, among: stored.map(Bytes.init)) { expected = .conflict }
      if kind.refusesName(key) { expected = .invalidKey }
      let outcome = try await ObjectStoreTests.failure {
        try await self.put(key, "value of \(key)")
      }
      #expect(outcome == expected, "\(key.debugDescription)")
      if outcome == nil { stored.append(key) }
    }
    return stored
  }
}

/// Runs `body` with a new, empty store, which runs as a service meanwhile.
func withObjectStore<Result: Sendable>(
  _ kind: StoreKind, clock: ManualTime = ManualTime(),
  _ body: (any ObjectStore) async throws -> Result
) async throws -> Result {
  switch kind {
  case .memory:
    return try await running(MemoryObjectStore(clock: clock), body)
  case .file:
    return try await withTemporaryDirectory { directory in
      try await running(try fileStore(directory, clock: clock), body)
    }
  case .minio, .seaweedfs:
    let serverKind: S3Server.Kind = kind == .minio ? .minio : .seaweedfs
    let server = try await SharedS3Server.server(serverKind)
    let capabilities = try await SharedS3Server.capabilities(serverKind)
    let store = try s3Store(server.endpoint, bucket: try await server.newBucket(), clock: clock) {
      $0.capabilities = capabilities
    }
    return try await running(store, body)
  }
}

func fileStore(
  _ directory: String, clock: ManualTime = ManualTime()
) throws(ObjectStoreError) -> FileObjectStore {
  try FileObjectStore(
    FileObjectStore.Configuration(directory: directory, lockTimeout: .seconds(120)),
    clock: clock,
    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
}

private func running<Result: Sendable>(
  _ store: any ObjectStore, _ body: (any ObjectStore) async throws -> Result
) async throws -> Result {
  try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { try await store.run() }
    defer { group.cancelAll() }
    return try await body(store)
  }
}
