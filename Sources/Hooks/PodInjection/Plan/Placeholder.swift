import JSON
import PodContract

/// Takes the application out of a Pod that is to replace one without the key.
///
/// Kubernetes ends such a Pod only for a successor that is Ready, and an application may not start before that.
/// A placeholder has the images, Secrets, ConfigMaps, volumes and resources of the real Pod. So when it is Ready, it has
/// shown that such a Pod can be created, scheduled and started, and can get the key.
struct Placeholder {
  /// The Pod without its application.
  let manifest: PodManifest
  /// The fields that differ from those of the original. Nil removes one.
  private var changes: [(pointer: JSONPointer, value: JSONValue?)] = []

  /// - Parameter containers: The containers to empty, as planned for the real Pod.
  /// - Throws: If a field appears twice.
  init(of pod: PodManifest, emptying containers: [ContainerPlan], _ identity: HookIdentity)
    throws(JSONError)
  {
    var spec = try pod.spec.map(JSONValue.init) ?? [:]
    // A load balancer would wait for the application too.
    if spec["readinessGates"] != nil {
      changes.append((JSONPointer("spec", "readinessGates"), nil))
    }
    for entry in containers {
      let container = entry.container
      guard !container.isHookSidecar, !InjectedContainers.contains(container.name),
        var list = spec[container.list.rawValue]?.array
      else { continue }
      let old = list[container.index]
      let new = try EmptyContainer.make(
        from: entry, keepsRunning: !container.runsToCompletion(), identity)
      for field in EmptyContainer.changedFields where new[field] != old[field] {
        changes.append((container.pointer([field]), new[field]))
      }
      list[container.index] = new
      spec[container.list.rawValue] = .array(list)
    }
    let object: JSONValue = ["metadata": try pod.metadata.map(JSONValue.init) ?? [:], "spec": spec]
    manifest = try PodManifest(JSONDocument(parsing: object.encoded).root)
  }

  /// Writes the changes that turn the original into ``manifest``.
  func write(to patch: inout JSONPatch) {
    for (pointer, value) in changes {
      if let value { patch.add(pointer, value.write) } else { patch.remove(pointer) }
    }
  }
}
