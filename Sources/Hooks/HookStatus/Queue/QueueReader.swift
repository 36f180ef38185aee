import Core
import JSON
import Kubernetes
package import PodContract
package import ServiceKit
package import StoreAccess

/// Reads a hook's queue from the API server, for the `status` command.
package struct QueueReader: Sendable {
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

  /// Adds the suspended Jobs and gated Pods to the waiters, or a warning if they cannot be listed.
  package func complete(
    _ result: StatusResult
  ) async -> StatusResult {
    guard let client, !result.reports.isEmpty else { return result }
    let time = SystemTime()
    do {
      return result.adding(
        try await time.withDeadline(time.now + Self.timeout) { try await read(client) })
    } catch {
      var result = result
      result.queueFailure = "suspended Jobs and gated Pods could not be listed: \(error)"
      return result
    }
  }

  private func read(_ client: KubernetesClient) async throws -> QueueSnapshot {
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
    return queue
  }
}
