import Core
import Logging
import ObjectStore
import Synchronization

/// Writes values that are in use again, so that neither their expiry nor a bucket's lifecycle rule
/// removes them. Neither takes notice of reads.
final class Renewer: Sendable {
  private struct State {
    var running: Set<ObjectKey> = []
    var pausedUntil: Duration?
  }

  /// Half of the shortest lifecycle rule that S3 allows, in seconds.
  private static let lifecycleAge: Int64 = 12 * 3600
  /// A replica that may not write must not pay for an attempt with each hit.
  private static let pauseAfterRefusal = Duration.seconds(60)
  /// A hit waits for the renewal of values up to this size. Larger ones could make Bazel time out.
  private static let maximumAwaitedBytes = 16 << 20

  private let store: any ObjectStore
  private let keys: KeyPrefixes
  private let hasLifecycle: Bool
  private let clock: any TimeSource
  private let logger: Logger
  private let state = Mutex(State())
  private let queue = AsyncStream.makeStream(
    of: (key: ObjectKey, extendsExpiry: Bool).self, bufferingPolicy: .bufferingOldest(1024))

  init(
    _ store: any ObjectStore, keys: KeyPrefixes, hasLifecycle: Bool, clock: any TimeSource,
    logger: Logger
  ) {
    self.store = store
    self.keys = keys
    self.hasLifecycle = hasLifecycle
    self.clock = clock
    self.logger = logger
  }

  /// Records a use of a value, and returns false if it turns out to be gone.
  ///
  /// - Parameter extendsExpiry: Whether the value's time to live starts again.
  func use(_ key: ObjectKey, _ info: ObjectInfo, extendsExpiry: Bool) async -> Bool {
    guard isDue(info, extendsExpiry), keys.contains(key), begin(key) else { return true }
    if info.size > Self.maximumAwaitedBytes,
      case .enqueued = queue.continuation.yield((key, extendsExpiry))
    {
      return true
    }
    return await renew(key, extendsExpiry)
  }

  /// Renews the large values, until the task is cancelled.
  func run() async {
    for await (key, extendsExpiry) in queue.stream { _ = await renew(key, extendsExpiry) }
  }

  private func renew(_ key: ObjectKey, _ extendsExpiry: Bool) async -> Bool {
    defer { _ = state.withLock { $0.running.remove(key) } }
    do {
      // The hit may have used a local copy, and another replica may have renewed the value since.
      guard let current = try await store.head(key, .uncached).info else { return false }
      return isDue(current, extendsExpiry) ? try await rewrite(key, extendsExpiry) : true
    } catch {
      if Task.isCancelled { return false }
      switch (error as? ObjectStoreError)?.kind {
      case .conditionFailed: return (try? await store.head(key, .uncached)) != .missing
      case .denied, .unsupported, .full:
        state.withLock { $0.pausedUntil = clock.now + Self.pauseAfterRefusal }
      default: break
      }
      logger.warning(
        "cannot renew a value that Bazel uses; it may expire", metadata: ["reason": "\(error)"])
      return true
    }
  }

  private func isDue(_ info: ObjectInfo, _ extendsExpiry: Bool) -> Bool {
    let age = clock.objectTime - info.modified
    if hasLifecycle, age >= Self.lifecycleAge { return true }
    guard extendsExpiry, let expires = info.expires else { return false }
    return age > (expires - info.modified) / 8
  }

  private func begin(_ key: ObjectKey) -> Bool {
    state.withLock { state in
      if let end = state.pausedUntil, clock.now < end { return false }
      return state.running.insert(key).inserted
    }
  }

  private func rewrite(_ key: ObjectKey, _ extendsExpiry: Bool) async throws -> Bool {
    try await store.read(key, .uncached) { result in
      guard case .content(let info, _, let content) = result else { return false }
      var request = WriteRequest(copying: info, if: .isVersion(info))
      if extendsExpiry {
        request.expires = info.expires.map { clock.objectTime + $0 - info.modified }
      }
      _ = try await store.write(key, request, from: content.source)
      return true
    }
  }
}
