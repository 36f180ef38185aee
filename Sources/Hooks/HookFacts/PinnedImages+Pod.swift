import JSON
import Kubernetes
import PodContract
import PodInjection

extension PinnedImages {
  /// Reads what a Pod runs, or has been pinned to. Returns nil if no digest is known.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  init?(of pod: KubernetesPod, _ identity: HookIdentity) throws(JSONError) {
    self.init(resolvedCommands: try pod.annotation(identity.resolvedCommandsAnnotation))
    let ids = Dictionary(pod.containers.map { ($0.name, $0.imageID) }) { $1 }
    for spec in try pod.containerSpecs(areInit: false) + pod.containerSpecs(areInit: true) {
      guard let name = try spec.field("name")?.string, let image = try spec.field("image")?.string,
        !HookIdentity.isSidecarName(name), !HookIdentity.isPrePullName(name),
        name != identity.installerName,
        // Such an image need not be in any registry.
        try spec.field("imagePullPolicy")?.string != "Never"
      else { continue }
      add(container: name, image: image, imageID: ids[name] ?? "")
    }
    if isEmpty { return nil }
  }
}
