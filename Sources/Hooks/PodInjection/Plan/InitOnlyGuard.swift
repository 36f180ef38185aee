package import JSON
package import PodContract

/// Recognizes the Pods that need their key only to start: all their guarded containers are init containers that
/// run to completion, as a migration does. Any number of such Pods can run side by side afterwards.
package enum InitOnlyGuard {
  /// Whether a workload's Pods are such Pods and then run on, so that Kubernetes can roll it out unaided.
  ///
  /// - Parameter workload: Any object. It is false for a Job, and for what cannot be read.
  package static func applies(toWorkload workload: JSONNode, of identity: HookIdentity) -> Bool {
    guard let template = try? workload.field("spec", "template"),
      let pod = try? PodManifest(template, isTemplate: true),
      (try? pod.restartPolicy()) == "Always"
    else { return false }
    let names = (try? pod.annotations?.field(identity.unguardedContainersAnnotation))?.string
    return (try? applies(to: pod, besides: PodAnnotations.names(in: names))) == true
  }

  /// - Parameter unguarded: The names in the annotation `unguarded-containers`.
  static func applies(to pod: PodManifest, besides unguarded: Set<String>) throws(JSONError) -> Bool
  {
    var hasGuardedContainer = false
    for container in pod.containers where try !container.isExempt(by: unguarded) {
      guard try container.runsToCompletion() else { return false }
      hasGuardedContainer = true
    }
    return hasGuardedContainer
  }
}
