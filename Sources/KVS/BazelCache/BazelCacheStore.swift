package import Core
package import Logging
import NIOCore
package import ObjectStore
import ServiceLifecycle

/// Wraps a store, and keeps the promises that Bazel expects from a remote cache.
///
/// Bazel takes a cached action as a promise that it can download the outputs later, and fails if it
/// cannot. An action whose outputs are gone is therefore missing.
///
/// These rules apply only to the keys of build caches. Any other value is opaque, even if its key
/// looks like one of Bazel's, as those of restic's packs do. In a build cache, uncached reads pass
/// through, and so do values that cannot be parsed as an action, such as ccache's.
package struct BazelCacheStore: ObjectStore {
  private enum Action: Sendable {
    case missing
    case buffered(ObjectInfo, ByteBuffer)
    /// The value can be served, but is too large to keep in memory for a slow client.
    case large(ObjectInfo)
  }

  private let base: any ObjectStore
  private let rebuildableKeys: KeyPrefixes
  private let onAction: @Sendable (_ isHit: Bool) -> Void
  private let outputs: OutputCheck
  /// Separate from the limiter of trees, whose permits the holders of these wait for.
  private let limiter = MessageLimiter()

  /// - Parameters:
  ///   - rebuildableKeys: The keys of build caches.
  ///   - memory: How long an output counts as existing without asking `base` again. It must be zero
  ///     for a store that evicts by use.
  ///   - onAction: Called for each read of an action.
  package init(
    _ base: any ObjectStore, rebuildableKeys: KeyPrefixes, memory: Duration,
    clock: any TimeSource = SystemTime(), logger: Logger,
    onAction: @escaping @Sendable (_ isHit: Bool) -> Void = { _ in }
  ) {
    self.base = base
    self.rebuildableKeys = rebuildableKeys
    self.onAction = onAction
    outputs = OutputCheck(store: base, memory: memory, clock: clock, logger: logger)
  }

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    guard rebuildableKeys.contains(key) else { return try await base.read(key, request, use) }
    guard isAction(key, request) else {
      return try await base.read(key, request) { result in
        if case .missing = result { noteMissing(key) }
        return try await use(result)
      }
    }
    return switch try await action(key) {
    case .missing: try await use(ReadResult(withoutContent: request.evaluate(against: nil)))
    case .buffered(let info, let bytes): try await use(ReadResult(of: bytes, info, request))
    case .large(let checked):
      try await base.read(key, request) { result in
        guard case .content(let info, _, _) = result, info.etag != checked.etag else {
          return try await use(result)
        }
        return try await use(.missing)
      }
    }
  }

  package func head(
    _ key: ObjectKey, _ request: ReadRequest
  ) async throws(ObjectStoreError) -> HeadResult {
    guard isAction(key, request) else {
      let result = try await base.head(key, request)
      if result == .missing { noteMissing(key) }
      return result
    }
    return switch try await action(key) {
    case .missing: request.evaluate(against: nil)
    case .buffered(let info, _), .large(let info): request.evaluate(against: info)
    }
  }

  private func isAction(_ key: ObjectKey, _ request: ReadRequest) -> Bool {
    !request.isUncached && rebuildableKeys.contains(key) && BazelKey(key, as: .action) != nil
  }

  /// Bazel asks only for blobs that a hit has promised, perhaps on another replica. What has removed
  /// one of them has probably removed others.
  private func noteMissing(_ key: ObjectKey) {
    if rebuildableKeys.contains(key), BazelKey(key, as: .blob) != nil { outputs.forgetAll() }
  }

  /// Reads an action, and checks its outputs.
  private func action(_ key: ObjectKey) async throws(ObjectStoreError) -> Action {
    do {
      var action = try await checkAction(key, upTo: MessageLimiter.smallBytes)
      // It waits for its permit between two reads, so that it holds no connection meanwhile.
      if case .large(let info) = action, info.size <= OutputList.maximumBytes {
        action = try await limiter.withMessage(ofSize: info.size) {
          try await checkAction(key, upTo: info.size)
        }
        // It has been replaced meanwhile, perhaps by one that was too large to check.
        if case .large(let found) = action, found.etag != info.etag { action = .missing }
      }
      if case .missing = action { onAction(false) } else { onAction(true) }
      return action
    } catch {
      throw error as? ObjectStoreError ?? .cancelled
    }
  }

  /// An action of more than `limit` bytes is returned as large, without a check.
  private func checkAction(_ key: ObjectKey, upTo limit: Int) async throws -> Action {
    try await base.read(key, ReadRequest()) { result in
      guard case .content(let info, _, let content) = result else { return .missing }
      guard info.size <= limit else { return .large(info) }
      let bytes = try await content.collect()
      if let list = try? OutputList(actionResult: bytes, of: key), try await !outputs.allExist(list)
      {
        return .missing
      }
      return info.size <= MessageLimiter.smallBytes ? .buffered(info, bytes) : .large(info)
    }
  }

  /// - Throws: `invalidKey` if a blob does not have the digest that its key names.
  package func write(
    _ key: ObjectKey, _ request: WriteRequest, from source: any ObjectSource
  ) async throws(ObjectStoreError) -> ObjectInfo {
    guard rebuildableKeys.contains(key), let blob = BazelKey(key, as: .blob) else {
      return try await base.write(key, request, from: source)
    }
    let body = VerifiedBlob(source, as: blob)
    do throws(ObjectStoreError) {
      return try await base.write(key, request, from: body)
    } catch {
      throw body.rejection ?? error
    }
  }

  package func delete(
    _ key: ObjectKey, if condition: WriteCondition
  ) async throws(ObjectStoreError) {
    defer { if rebuildableKeys.contains(key) { outputs.forgetAll() } }
    try await base.delete(key, if: condition)
  }

  package func dropCopies(below prefix: String) async {
    outputs.forgetAll()
    await base.dropCopies(below: prefix)
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await base.list(request)
  }

  package func collectKeys(
    below directory: String, into keys: KeyCollector
  ) async throws(ObjectStoreError) -> KeyCollector {
    try await base.collectKeys(below: directory, into: keys)
  }

  package func check() async throws(ObjectStoreError) { try await base.check() }

  package func run() async throws { try await base.run() }
}
