import LocalServers
import Logging
import ObjectStore
import ServiceLifecycle
import TestSupport
import Testing

/// The backends that the conformance suites run against. Two targets share those suites, and each
/// lists its own backends in `conformanceKinds`.
enum StoreKind: String, Sendable, CustomTestStringConvertible {
  case memory
  case file
  case minio
  case seaweedfs
  case garage

  var testDescription: String { rawValue }

  /// The maximum delay after a lost race, in milliseconds. On a slow backend, immediate retries
  /// would only delay the winner.
  var conflictBackoff: Int {
    switch self {
    case .memory, .file: 0
    case .minio, .seaweedfs, .garage: Soak.size(50, soaking: 300)
    }
  }

  /// The largest value that the backend handles within the time of a test.
  var largeSize: Int {
    switch self {
    case .memory: Soak.size(16 << 20, soaking: 64 << 20)
    case .file: Soak.size(32 << 20, soaking: 1 << 30)
    case .minio, .seaweedfs, .garage: Soak.size(20 << 20, soaking: 256 << 20)
    }
  }

  /// Whether the store must refuse to write a key. Stated independently of the store's own rules.
  func refusesName(_ key: String) -> Bool {
    let segments = key.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
      .map { String(decoding: $0, as: UTF8.self) }
    let isNoPath = segments.dropLast().contains("") || segments.contains { $0.utf8.count > 255 }
    switch self {
    case .memory, .file: return false
    case .garage: return key.utf8.first == UInt8(ascii: "/") || key.utf8.count > 479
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
      let value = "value of \(key)"
      let outcome = try await failure(
        writing: key, WriteRequest(length: value.utf8.count), from: ChunkedSource(value))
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
  try await withReplicas(1, of: kind, clock: clock) { try await body($0[0]) }
}

/// Runs `body` with stores that share one new, empty backend, and run as services meanwhile.
///
/// - Parameter isCached: Whether each has a local cache of its own, small enough to evict.
func withReplicas<Result: Sendable>(
  _ count: Int, of kind: StoreKind, isCached: Bool = false, clock: ManualTime = ManualTime(),
  _ body: ([any ObjectStore]) async throws -> Result
) async throws -> Result {
  try await withTemporaryDirectory { directory in
    var stores: [any ObjectStore]
    if let serverKind = S3Server.Kind(rawValue: kind.rawValue) {
      let server = try await SharedS3Server.server(serverKind)
      let capabilities = try await SharedS3Server.capabilities(serverKind)
      let bucket = try await server.newBucket()
      stores = try (0..<count).map { _ in
        try s3Store(server.endpoint, kind: serverKind, bucket: bucket, clock: clock) {
          $0.capabilities = capabilities
        }
      }
    } else if kind == .file {
      stores = try (0..<count).map { _ in try fileStore("\(directory)/store", clock: clock) }
    } else {
      stores = Array(repeating: MemoryObjectStore(clock: clock), count: count)
    }
    if isCached {
      stores = stores.enumerated().map { cachingStore($1, in: "\(directory)/\($0)", clock: clock) }
    }
    return try await withThrowingTaskGroup(of: Void.self) { [stores] group in
      for store in stores { group.addTask { try await store.run() } }
      defer { group.cancelAll() }
      return try await body(stores)
    }
  }
}

/// Returns a cache that serves its copies of the keys below `cas/` for 100 seconds without asking.
func cachingStore(
  _ origin: any ObjectStore, in directory: String, bytes: Int = 128 << 10,
  clock: ManualTime = ManualTime(),
  onEvent: @escaping @Sendable (CachingObjectStore.Event) -> Void = { _ in }
) -> CachingObjectStore {
  var files = FileObjectStore.Configuration(directory: directory, lockTimeout: .seconds(120))
  files.sizeLimit = SizeLimit(bytes: bytes)
  return CachingObjectStore(
    origin, in: files, rebuildableKeys: KeyPrefixes(["cas/"]), maximumAge: .seconds(100),
    clock: clock,
    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }), onEvent: onEvent)
}

func fileStore(
  _ directory: String, clock: ManualTime = ManualTime()
) throws(ObjectStoreError) -> FileObjectStore {
  try FileObjectStore(
    FileObjectStore.Configuration(directory: directory, lockTimeout: .seconds(120)),
    clock: clock,
    logger: Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() }))
}
