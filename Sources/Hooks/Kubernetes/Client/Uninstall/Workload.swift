import JSON

/// A Pod, or an object that creates Pods.
package struct Workload: Sendable {
  /// The kind, namespace and name, such as `Deployment default/writer`.
  package let displayName: String
  /// Whether it is a Pod or a Job that will run no more containers.
  package let hasEnded: Bool
  /// Whether it is the ReplicaSet of a Deployment, or the Job of a CronJob.
  package let isDependent: Bool
  private let labels: JSONValue?
  private let podAnnotations: JSONValue?
  private let podLabels: JSONValue?

  init(kind: String, decoding node: JSONNode) throws(KubernetesError) {
    func value(_ section: String, _ name: String, of object: JSONNode) -> JSONValue? {
      try? object.field(section, name).map(JSONValue.init)
    }
    guard let namespace = value("metadata", "namespace", of: node)?.string,
      let name = value("metadata", "name", of: node)?.string
    else { throw KubernetesError(.malformed, "the response is not a \(kind)") }
    displayName = "\(kind) \(namespace)/\(name)"

    let phase = value("status", "phase", of: node)?.string
    let conditions = kind == "Job" ? value("status", "conditions", of: node)?.array ?? [] : []
    let met = conditions.filter { $0["status"]?.string == "True" }.map { $0["type"]?.string }
    hasEnded =
      phase == "Succeeded" || phase == "Failed" || met.contains("Complete")
      || met.contains("Failed")

    let references = value("metadata", "ownerReferences", of: node)?.array ?? []
    let owners = references.map { $0["kind"]?.string }
    isDependent = kind != "Pod" && (owners.contains("Deployment") || owners.contains("CronJob"))

    labels = value("metadata", "labels", of: node)
    let parent = (try? node.field("spec", "jobTemplate")) ?? node
    let pod = (try? parent.field("spec", "template")) ?? node
    podAnnotations = value("metadata", "annotations", of: pod)
    podLabels = value("metadata", "labels", of: pod)
  }

  /// Returns a label of the object itself.
  package func label(_ name: String) -> String? { labels?[name]?.string }

  /// Returns an annotation of the Pod, or of the Pod template.
  package func podAnnotation(_ name: String) -> String? { podAnnotations?[name]?.string }

  /// Returns a label of the Pod, or of the Pod template.
  package func podLabel(_ name: String) -> String? { podLabels?[name]?.string }
}
