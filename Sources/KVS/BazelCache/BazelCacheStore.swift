package import Core
package import Logging
import NIOCore
package import ObjectStore
import ServiceLifecycle

/// Wraps a store, and keeps the promises that Bazel expects from a remote cache.
///
/// Bazel takes a cached action as a promise that it can download the outputs later, and fails if it
/// cannot. An action whose outputs are gone is therefore missing, and a hit counts as a use of its
/// outputs.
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
  private let renewer: Renewer
  private let outputs: OutputCheck
  /// Separate from the limiter of trees, whose permits the holders of these wait for.
  private let limiter = MessageLimiter()

  /// - Parameters:
  ///   - rebuildableKeys: The keys of build caches.
  ///   - hasLifecycle: Whether the store may remove values by their age, as a bucket can.
  ///   - hasLocalCache: Whether `base` is a `CachingObjectStore`.
  package init(
    _ base: any ObjectStore, rebuildableKeys: KeyPrefixes, hasLifecycle: Bool, hasLocalCache: Bool,
    clock: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.base = base
    self.rebuildableKeys = rebuildableKeys
    renewer = Renewer(
      base, keys: rebuildableKeys, hasLifecycle: hasLifecycle, clock: clock, logger: logger)
    outputs = OutputCheck(
      store: base, renewer: renewer, limiter: MessageLimiter(),
      copiedKeys: hasLocalCache ? rebuildableKeys : KeyPrefixes([]), logger: logger)
  }

  package func read<Result: Sendable>(
    _ key: ObjectKey, _ request: ReadRequest, _ use: (ReadResult) async throws -> Result
  ) async throws -> Result {
    guard isAction(key, request) else { return try await base.read(key, request, use) }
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
    guard isAction(key, request) else { return try await base.head(key, request) }
    return switch try await action(key) {
    case .missing: request.evaluate(against: nil)
    case .buffered(let info, _), .large(let info): request.evaluate(against: info)
    }
  }

  private func isAction(_ key: ObjectKey, _ request: ReadRequest) -> Bool {
    request.cacheUse != .never && rebuildableKeys.contains(key) && BazelKey(key, as: .action) != nil
  }

  /// Reads an action, and checks its outputs.
  private func action(_ key: ObjectKey) async throws(ObjectStoreError) -> Action {
    do {
      return try await base.read(key, ReadRequest()) { result in
        guard case .content(let info, _, let content) = result else { return .missing }
        guard info.size <= OutputList.maximumBytes else { return .large(info) }
        return try await limiter.withMessage(ofSize: info.size) {
          let bytes = try await content.collect()
          if let list = try? OutputList(actionResult: bytes, of: key) {
            guard try await outputs.allExist(list),
              await renewer.use(key, info, extendsExpiry: false)
            else { return .missing }
          }
          return info.size <= MessageLimiter.smallBytes ? .buffered(info, bytes) : .large(info)
        }
      }
    } catch {
      throw error as? ObjectStoreError ?? .cancelled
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
    try await base.delete(key, if: condition)
  }

  package func list(_ request: ListRequest) async throws(ObjectStoreError) -> ListPage {
    try await base.list(request)
  }

  package func check() async throws(ObjectStoreError) { try await base.check() }

  package func run() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask { await renewer.run() }
      defer { group.cancelAll() }
      try await base.run()
    }
  }
}
