package import Kubernetes

/// The live Pods that should have a key and lack it: they or their workloads name the key, but they have no
/// sidecar, or one for another key. Each counts as a holder for Jobs and new workloads.
package struct UnguardedHolders: Sendable, Hashable {
  /// How many Pods each workload has. A bare Pod stands for itself.
  package var counts: [WorkloadReference: Int]

  package init(counts: [WorkloadReference: Int] = [:]) { self.counts = counts }

  package var count: Int { counts.values.reduce(0, +) }
  package var isEmpty: Bool { counts.isEmpty }

  /// How many of the Pods belong to the workload of a controller.
  package func count(of controller: WorkloadReference) -> Int { count - besides(controller).count }

  /// Leaves out the Pods that belong to the workload of a controller.
  package func besides(_ controller: WorkloadReference?) -> Self {
    Self(counts: counts.filter { $0.key.templateOwner != controller?.templateOwner })
  }

  /// Sentences for a reader in `namespace`, who learns no name of another namespace.
  package func explanation(for namespace: String) -> String {
    let own = counts.keys.filter { $0.namespace == namespace }.map { "\($0.kind) \($0.name)" }
    let shown = own.sorted().prefix(3)
    let more = counts.count > shown.count ? " and \(counts.count - shown.count) more" : ""
    let names = own.isEmpty ? "another namespace" : shown.joined(separator: ", ") + more
    return
      "Pods that should have the key run without it, from \(names). Replace those Pods, or give "
      + "each workload its own key."
  }
}

extension WorkloadReference {
  /// The workload whose template a controller's Pods come from: the Deployment of a ReplicaSet, the CronJob of a
  /// Job, or else the controller. A Pod names neither, so this goes by how Kubernetes names their objects.
  package var templateOwner: Self {
    guard kind == "Job", let end = name.lastIndex(of: "-") else { return workload }
    // The scheduled time, in minutes since 1970.
    let suffix = name[end...].dropFirst()
    guard suffix.count == 8, Int(suffix) != nil else { return self }
    return Self(kind: "CronJob", namespace: namespace, name: String(name[..<end]))
  }
}
