package import Kubernetes

/// The Pods of a workload that have no sidecar, or belong to a revision with another key.
package struct UnguardedPods: Sendable, Equatable {
  /// How many can run, including those that terminate and those that an older ReplicaSet lacks.
  package var count: Int
  /// How many of those stay until a newer revision has an available Pod.
  package var wantedCount: Int
  /// The names of the first three Pods.
  package var names: [String]
  /// Whether one of those three runs the application.
  package var isServing: Bool

  package init(count: Int = 0, wantedCount: Int = 0, names: [String] = [], isServing: Bool = false)
  {
    self.count = count
    self.wantedCount = wantedCount
    self.names = names
    self.isServing = isServing
  }

  /// How many further real Pods of their Deployment could run once its terminating Pods have ended.
  ///
  /// - Parameter pods: The Pods of the key.
  package func room(for deployment: WorkloadReference, among pods: [ManagedPod], capacity: Int)
    -> Int
  {
    let used = pods.count { pod in
      let takesRoom = pod.deployment == deployment || pod.isPermanentHolder
      return takesRoom && pod.isStaying && !pod.isPlaceholder
    }
    return capacity - wantedCount - used
  }
}
