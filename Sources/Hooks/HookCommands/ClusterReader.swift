import Core
package import HookStatus
import JSON
import Kubernetes
package import PodContract
package import ServiceKit
package import StoreAccess

/// Reads a hook's queue and reports from the API server, for the `status` command.
package struct ClusterReader: Sendable {
  private static let timeout = Duration.seconds(10)

  private let identity: HookIdentity
  /// Nil without access to the API server.
  private let client: KubernetesClient?
  /// The hook's namespace.
  private let namespace: String

  /// - Throws: If the file in `--kubeconfig` cannot be used.
  package init(of identity: HookIdentity, _ kubernetes: KubernetesOptions) throws(UsageError) {
    let fallback = ProcessEnvironment.current["HOME"].map { "\($0)/.kube/config" }
    self.identity = identity
    let access = try kubernetes.access(for: identity, fallback: fallback)
    client = access.makeClient()
    namespace = access.namespace
  }

  /// Reads the selected keys from the store and the API server. The result has a warning if only the store responds.
  ///
  /// - Throws: `StoreError` if the store is unavailable.
  package func status(_ selector: KeySelector, of inspection: KeyInspection) async throws
    -> StatusResult
  {
    guard let client else { return try await inspection.status(selector) }
    let time = SystemTime()
    let cluster: ClusterSnapshot
    do {
      cluster = try await time.withDeadline(time.now + Self.timeout) { try await read(client) }
    } catch {
      var result = try await inspection.status(selector)
      result.queueFailure = "suspended Jobs, gated Pods and states could not be listed: \(error)"
      return result
    }
    return try await inspection.status(selector, beside: cluster)
  }

  private func read(_ client: KubernetesClient) async throws -> ClusterSnapshot {
    var queue = QueueSnapshot()
    if !identity.isLock {
      queue.setLimits(
        try await KeyLimits.read(ofService: identity.serviceName, in: namespace, with: client))
    }
    let label = identity.queueLabel
    for (kind, selector) in [
      (BuiltInKind.job, ObjectSelector.jobs(label: label)), (.pod, .pods(label: label)),
    ] {
      _ = try await client.list(selector) { object in
        guard let entry = try? QueueEntry(object, kind: kind, of: identity) else { return }
        queue.setEntry(entry.reference.uid, to: entry)
      }
    }
    _ = try await client.list(.priorityClasses) { object in
      if let found = try? PriorityClass(object) { queue.setPriorityClass(found.name, to: found) }
    }
    var objects: [KeyStatusResource.Object] = []
    do {
      _ = try await client.list(KeyStatusResource(of: identity).objects.all) {
        objects.append(KeyStatusResource.decode($0))
      }
    } catch {
      // Their definition can be absent.
      guard error.kind == .notFound else { throw error }
    }
    return ClusterSnapshot(queue: queue, objects)
  }
}
