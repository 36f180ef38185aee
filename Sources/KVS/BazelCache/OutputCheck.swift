import Core
import Logging
import NIOCore
import ObjectStore

/// Finds out whether the outputs of an action can still be served, and marks them as used.
struct OutputCheck: Sendable {
  /// Outputs up to this size are copied to the local cache, which then answers the next check.
  private static let maximumCopiedBytes = 4 << 20
  /// The most requests to the store that one check has in flight.
  private static let concurrency = 16

  let store: any ObjectStore
  let renewer: Renewer
  let limiter: MessageLimiter
  /// The keys whose local copies are served without asking the bucket.
  let copiedKeys: KeyPrefixes
  let logger: Logger

  /// - Throws: An error of the store. It must not be taken for a missing output.
  func allExist(_ outputs: OutputList) async throws -> Bool {
    guard try await allExist(outputs.files) else { return false }
    for tree in outputs.trees {
      guard try await directoryExists(tree) else { return false }
    }
    return true
  }

  private func directoryExists(_ tree: OutputList.Blob) async throws -> Bool {
    guard tree.size <= OutputList.maximumBytes else {
      logger.warning(
        "an output directory has too many files to check, so its action is a miss",
        metadata: ["key": "\(tree.key)"])
      return false
    }
    return try await limiter.withMessage(ofSize: tree.size) {
      let found: (info: ObjectInfo, bytes: ByteBuffer)? = try await store.read(
        tree.key, ReadRequest(.whileLasting)
      ) { result in
        guard case .content(let info, _, let content) = result, info.size == tree.size else {
          return nil
        }
        return (info, try await content.collect())
      }
      guard let found, let outputs = try? OutputList(tree: found.bytes, of: tree.key),
        try await allExist(outputs.files)
      else { return false }
      return await renewer.use(tree.key, found.info, extendsExpiry: true)
    }
  }

  private func allExist(_ blobs: Set<OutputList.Blob>) async throws -> Bool {
    try await withThrowingTaskGroup(of: Bool.self) { group in
      defer { group.cancelAll() }
      for (index, blob) in blobs.enumerated() {
        if index >= Self.concurrency, try await group.next() == false { return false }
        group.addTask { try await exists(blob) }
      }
      return try await group.allSatisfy { $0 }
    }
  }

  private func exists(_ blob: OutputList.Blob) async throws -> Bool {
    guard let info = try await lookUp(blob), info.size == blob.size else { return false }
    return await renewer.use(blob.key, info, extendsExpiry: true)
  }

  private func lookUp(_ blob: OutputList.Blob) async throws -> ObjectInfo? {
    let request = ReadRequest(.whileLasting)
    guard blob.size <= Self.maximumCopiedBytes, copiedKeys.contains(blob.key) else {
      return try await store.head(blob.key, request).info
    }
    return try await store.read(blob.key, request) { result in
      guard case .content(let info, _, let content) = result else { return nil }
      if info.size == blob.size { try await content.finishCopy() }
      return info
    }
  }
}
