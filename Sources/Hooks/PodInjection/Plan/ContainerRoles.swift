package import JSON

/// Tells the container that stands for a Pod's application from its helpers, such as proxies and exporters.
package enum ContainerRoles {
  /// The annotation that names the container which `kubectl` takes by default.
  package static let defaultContainerAnnotation = "kubectl.kubernetes.io/default-container"

  /// Returns the main container: the default one if it is among `names`, or else the first of them.
  package static func main(among names: [String], default preferred: String?) -> String? {
    names.first { $0 == preferred } ?? names.first
  }

  /// Whether a new Pod will run until it is deleted.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package static func neverEnds(_ pod: PodManifest, _ annotations: PodAnnotations)
    throws(JSONError) -> Bool
  {
    let policy = try pod.restartPolicy()
    var guarded: [RestartPolicy] = []
    for container in pod.containers where container.list == .containers {
      if try container.isExempt(by: annotations.unguardedContainers) { continue }
      guarded.append(try RestartPolicy(of: container.node, podPolicy: policy))
    }
    return RestartPolicy.neverEnds(podPolicy: policy, guarded: guarded)
  }

  /// Returns the guarded containers that the sidecar stops when the Pod gives way.
  ///
  /// In a Pod that can complete, each regular container may have work of its own to finish.
  static func helpers(among guarded: [PodManifest.Container], in pod: PodManifest)
    throws(JSONError) -> [String]
  {
    let regular = guarded.filter { $0.list == .containers }
    let policy = try pod.restartPolicy()
    // A native sidecar is then the application.
    if policy == "Always", regular.isEmpty { return [] }
    var helpers: [String] = []
    for container in guarded where container.list == .initContainers {
      if try !container.runsToCompletion() { helpers.append(container.name) }
    }
    let names = regular.map(\.name)
    let name = main(
      among: names, default: try pod.annotations?.field(defaultContainerAnnotation)?.string)
    guard let container = regular.first(where: { $0.name == name }),
      try RestartPolicy(of: container.node, podPolicy: policy).restarts(after: 0)
    else { return helpers }
    return helpers + names.filter { $0 != name }
  }
}
