import JSON

/// A Pod, or an object that creates Pods.
package struct Workload: Sendable {
  /// The kind, namespace and name, such as `Deployment default/writer`.
  package let displayName: String
  /// Whether it is a Pod or a Job that will run no more containers.
  package let hasEnded: Bool
  /// Whether it is the ReplicaSet of a Deployment, or the Job of a CronJob.
  package let isDependent: Bool
  /// The metadata of the Pod, or of the Pod template.
  private let podMetadata: JSONValue?

  init(kind: String, decoding node: JSONNode) throws(KubernetesError) {
    guard let object = try? JSONValue(node), let metadata = object["metadata"],
      let namespace = metadata["namespace"]?.string, let name = metadata["name"]?.string
    else { throw KubernetesError(.malformed, "the response is not a \(kind)") }
    displayName = "\(kind) \(namespace)/\(name)"

    let phase = object["status"]?["phase"]?.string
    let conditions = kind == "Job" ? object["status"]?["conditions"]?.array ?? [] : []
    let met = conditions.filter { $0["status"]?.string == "True" }.map { $0["type"]?.string }
    hasEnded =
      phase == "Succeeded" || phase == "Failed" || met.contains("Complete")
      || met.contains("Failed")

    let owners = (metadata["ownerReferences"]?.array ?? []).map { $0["kind"]?.string }
    isDependent = kind != "Pod" && (owners.contains("Deployment") || owners.contains("CronJob"))

    let parent = object["spec"]?["jobTemplate"] ?? object
    podMetadata = (parent["spec"]?["template"] ?? object)["metadata"]
  }

  /// Returns an annotation of the Pod, or of the Pod template.
  package func podAnnotation(_ name: String) -> String? {
    podMetadata?["annotations"]?[name]?.string
  }

  /// Returns a label of the Pod, or of the Pod template.
  package func podLabel(_ name: String) -> String? { podMetadata?["labels"]?[name]?.string }
}
