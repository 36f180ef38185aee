import Core
import Logging

/// Removes the fences that ``NodeMountIndex`` no longer needs. They belong to a node, and can outlast their key.
struct FenceLifter: Sendable {
  private static let interval = Duration.seconds(1)
  private static let retryInterval = Duration.seconds(10)

  let cache: ClusterCache
  let disks: DiskWriter

  /// Runs until the task is cancelled. Only the leader calls it.
  func run() async throws {
    while true {
      var pause = Self.interval
      for (node, names) in try await cache.obsoleteFences.first(where: { $0.isEmpty ? nil : $0 }) {
        var metadata: Logger.Metadata = ["node": "\(node)", "disks": "\(names.sorted())"]
        do {
          guard try await disks.liftFences(of: names, on: node) else { continue }
          cache.logger.notice("lifted the fences of disks", metadata: metadata)
        } catch {
          try Task.checkCancellation()
          metadata["reason"] = "\(error)"
          cache.logger.warning("could not lift the fences of disks", metadata: metadata)
          pause = Self.retryInterval
        }
      }
      try await cache.time.sleep(for: pause)
    }
  }
}
