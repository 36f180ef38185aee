import Core
import Kubernetes
import Synchronization

/// Wakes workloads beside the rules of their keys, one after the other in each namespace.
///
/// A wake rewrites the whole object, and its event delays the watches that all namespaces share. So a
/// namespace rewrites at most 1 MiB per second, and its workloads take turns.
final class WorkloadWaker: Sendable {
  /// Wakes a workload, and returns its size in bytes, or nil after a failure.
  typealias Wake = @Sendable (WorkloadReference) async -> Int?

  private struct Backlog {
    /// When each workload was added.
    var workloads: [WorkloadReference: Duration] = [:]
    /// When the namespace may write again.
    var resumesAt = Duration.zero
  }

  private static let bytesPerSecond = 1 << 20
  /// What a failed wake counts as. The API server may still have processed a large object.
  private static let failureBytes = 1 << 19

  private let wake: Wake
  private let time: any TimeSource
  private let namespaces: WorkQueue<String>
  private let backlogs = Mutex<[String: Backlog]>([:])

  init(time: any TimeSource, wake: @escaping Wake) {
    self.time = time
    self.wake = wake
    namespaces = WorkQueue(time: time) { $0 }
  }

  /// Schedules a wake. A workload that is waiting for one keeps its place.
  func add(_ workload: WorkloadReference) {
    backlogs.withLock {
      $0[workload.namespace, default: Backlog()].workloads.merge([workload: time.now]) { old, _ in
        old
      }
    }
    namespaces.add(workload.namespace)
  }

  /// Performs the wakes until the task is cancelled.
  ///
  /// - Throws: Only `CancellationError`.
  func run() async throws { try await namespaces.run(wakeNext) }

  /// Wakes a namespace's first workload if it may, and returns when to go on.
  @Sendable func wakeNext(in namespace: String) async -> Duration? {
    let (workload, resumesAt) = backlogs.withLock { backlogs -> (WorkloadReference?, Duration?) in
      guard let backlog = backlogs[namespace] else { return (nil, nil) }
      guard time.now >= backlog.resumesAt else { return (nil, backlog.resumesAt) }
      let first = backlog.workloads.min { $0.value < $1.value }?.key
      if first == nil { backlogs[namespace] = nil }
      return (first, nil)
    }
    guard let workload else { return resumesAt }
    let byteCount = await wake(workload) ?? Self.failureBytes
    let next = time.now + .seconds(1) * byteCount / Self.bytesPerSecond
    backlogs.withLock {
      $0[namespace]?.workloads[workload] = nil
      $0[namespace]?.resumesAt = next
    }
    return next
  }
}
