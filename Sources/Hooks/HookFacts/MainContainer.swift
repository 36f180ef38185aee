package import JSON
package import Kubernetes
import PodInjection

/// Finds the container that stands for a Pod's application, among helpers such as proxies and exporters.
package enum MainContainer {
  /// Returns the main container among `names`.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  static func name(of pod: KubernetesPod, among names: [String]) throws(JSONError) -> String? {
    ContainerRoles.main(
      among: names, default: try pod.annotation(ContainerRoles.defaultContainerAnnotation))
  }

  /// Whether the main container of a Pod without the sidecar runs.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package static func runs(in pod: KubernetesPod) throws(JSONError) -> Bool {
    var names: [String] = []
    for spec in try pod.containerSpecs(areInit: false) {
      names.append(try spec.field("name")?.string ?? "")
    }
    let main = try name(of: pod, among: names)
    return pod.containers.contains { $0.name == main && $0.state == .running }
  }
}
