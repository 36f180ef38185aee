import ArgumentParser
import Glibc
import Kubernetes
package import PodContract
import ServiceKit
import StoreAccess

/// The options and the work of the `uninstall` command, which the chart's Helm hooks run.
///
/// `scripts/lib/installer` applies the same rules for `make uninstall`.
package struct UninstallOptions: ParsableArguments, Sendable {
  /// The command's help text.
  package static let discussion = """
    The chart runs this command during `helm uninstall`. It deletes nothing. The exit code is 1 \
    while guarded Pods or workloads exist.
    """
  private static let prefix = "hippocampus.kaidotio.github.io"
  /// Keeps the message within the 2 KiB that the kubelet copies into a termination message.
  private static let maximumNames = 20
  private static let webhookLabel = "app.kubernetes.io/component=webhook"
  /// A replica without rights stops within a minute. One on a dead node never does.
  private static let replicaTimeout = Duration.seconds(90)

  @Flag(
    help:
      "Instead of checking, remove the hook's finalizer from its Leases, and wait for its Pods to end."
  )
  private var removeFinalizers = false

  @OptionGroup(title: "Cluster") private var kubernetes: KubernetesOptions

  package init() {}

  /// Checks that nothing relies on the hook, or removes its finalizers.
  ///
  /// - Throws: If guarded Pods or workloads exist, or if any request fails.
  package func run(for identity: HookIdentity) async throws {
    let fallback = ProcessEnvironment.current["HOME"].map { "\($0)/.kube/config" }
    let access = try kubernetes.access(for: identity, fallback: fallback)
    guard let client = access.makeClient() else {
      throw FatalError("cannot reach the API server: \(access.unavailableReason)")
    }
    let cluster = UninstallClient(client, namespace: access.namespace)
    if removeFinalizers {
      if try await cluster.hasDeployment(label: Self.webhookLabel) {
        return print("The finalizers stay, because a webhook in this namespace may use the Leases.")
      }
      let leases = LeaseClient(client, namespace: access.namespace, label: "\(Self.prefix)/store")
      try await removeFinalizers(of: leases, in: cluster)
      try await waitForReplicas(in: cluster)
    } else {
      try await check(identity, in: cluster, namespace: access.namespace)
    }
  }

  private func check(
    _ identity: HookIdentity, in cluster: UninstallClient, namespace: String
  ) async throws {
    let force = "\(Self.prefix)/force-uninstall=true"
    func isQueued(_ workload: Workload) -> Bool {
      workload.label(identity.queueLabel) == QueueState.waiting.rawValue
    }
    if try await cluster.hasDeployment(label: force) {
      // A forced removal must not depend on this list.
      let queued = (try? await cluster.workloads { !$0.hasEnded && isQueued($0) }) ?? []
      for name in queued { print("\(name) stays queued, and will not start without the hook.") }
      return
    }
    var names = try await cluster.workloads {
      !$0.hasEnded && (!$0.isDependent || isQueued($0))
        && ($0.podAnnotation(identity.guardAnnotation) == "true"
          || $0.podLabel(identity.managedLabel) != nil)
    }
    for node in identity.isLock ? try await cluster.fencedNodes() : [] {
      names.append("Node \(node), which may have the stale mount of a moved disk")
    }
    if names.isEmpty { return }
    var lines = Array(names.prefix(Self.maximumNames))
    if names.count > lines.count { lines.append("and \(names.count - lines.count) more") }
    let message = """
      error: nothing was removed, because these rely on \(identity.hookName):
        \(lines.joined(separator: "\n  "))
      Without the hook, lock holders can be stopped, and new Pods start unguarded.
      Delete the workloads or remove their annotations, reboot such a Node, and uninstall again.
      To continue anyway, first run:
        kubectl label deployment \(identity.hookName) --namespace \(namespace) \(force)
      To keep the release, run `helm rollback` to its current revision, or it cannot be upgraded.

      """
    StandardStream.write(message, to: STDERR_FILENO)
    throw ExitCode.failure
  }

  private func removeFinalizers(of leases: LeaseClient, in cluster: UninstallClient) async throws {
    let finalizer = "\(Self.prefix)/held"
    // A write that was in flight can add a finalizer, so repeat until none is left.
    for _ in 1...5 {
      let held = try await leases.list().filter { $0.finalizers.contains(finalizer) }
      if held.isEmpty { return }
      for lease in held { try await cluster.removeFinalizer(finalizer, fromLease: lease.name) }
    }
    throw FatalError("the finalizer \(finalizer) keeps returning: stop the webhook first")
  }

  /// Waits until the webhook's Pods are gone. If Kubernetes finds a Pod in a namespace that it
  /// deletes, it looks again only after half of that Pod's grace period, which is eight minutes.
  private func waitForReplicas(in cluster: UninstallClient) async throws {
    let deadline = ContinuousClock.now + Self.replicaTimeout
    while try await cluster.hasPod(label: Self.webhookLabel) {
      guard ContinuousClock.now < deadline else {
        return print("A Pod of the webhook is still terminating. Its node may be down.")
      }
      try await Task.sleep(for: .seconds(1))
    }
  }
}
