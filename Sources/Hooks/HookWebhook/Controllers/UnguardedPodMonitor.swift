import Core
import JSON
import Kubernetes
import Logging
import PodContract

/// Reports the Pods that have the hook's annotation but no sidecar.
///
/// They were created while the hook was not installed, as in a cluster's restore. No selector finds an
/// annotation, so the whole cluster is listed only now and then.
struct UnguardedPodMonitor: Sendable {
  /// How often the namespaces with such Pods are listed, and how often all are.
  private static let interval = Duration.seconds(60)
  private static let searchBackoff = Backoff(.seconds(60) ... .seconds(900))

  let client: KubernetesClient
  let identity: HookIdentity
  let events: PodEventRecorder
  let time: any TimeSource
  let logger: Logger

  /// Runs until the task is cancelled.
  func run() async throws {
    let gauges = KeyGauges("key_unguarded_pods")
    defer { gauges.replace(with: [:]) }
    var backoff = Self.searchBackoff
    var searchAt = time.now
    var namespaces: [String?] = []
    while true {
      do throws(KubernetesError) {
        let isSearch = time.now >= searchAt
        var keys: [NamespacedKey] = []
        for namespace in isSearch ? [nil] : namespaces { keys += try await report(in: namespace) }
        gauges.replace(with: Dictionary(keys.map { (.init($0), 1) }, uniquingKeysWith: +))
        namespaces = Array(Set(keys.map(\.namespace)))
        if isSearch { searchAt = time.now + backoff.next() }
      } catch {
        logger.info("unguarded Pods could not be listed", metadata: ["reason": "\(error)"])
      }
      try await time.sleep(for: Self.interval)
    }
  }

  /// Publishes an Event for each such Pod, and returns the keys of those that a restart would guard.
  private func report(in namespace: String?) async throws(KubernetesError) -> [NamespacedKey] {
    var keys: [NamespacedKey] = []
    let selector = ObjectSelector.unfinishedPods(
      namespace: namespace, label: "!\(identity.managedLabel)", isMetadataOnly: true)
    _ = try await client.list(selector) { node in
      guard let pod = try? KubernetesPod(node),
        (try? pod.annotation(identity.guardAnnotation)) == "true"
      else { return }
      let key = (try? pod.annotation(identity.keyAnnotation)) ?? ""
      let isExempt =
        ["kube-system", identity.hookName].contains(pod.reference.namespace)
        || (try? pod.annotation("kubernetes.io/config.mirror")) != nil
      if !isExempt { keys.append(NamespacedKey(namespace: pod.reference.namespace, key: key)) }
      let advice =
        isExempt
        ? "Static Pods, and those in kube-system or the hook's namespace, cannot be guarded."
        : "Restart its workload."
      events.report(
        PodEvent(
          pod.reference, reason: "NotGuarded", action: "Check", severity: .warning,
          note:
            "This Pod has the annotations of \(identity.serviceName) but no sidecar, so it runs "
            + "without holding its key. \(advice)"))
    }
    return keys
  }
}
