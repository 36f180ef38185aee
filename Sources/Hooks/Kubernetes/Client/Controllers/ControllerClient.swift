import Core
import JSON
import NIOHTTP1

/// Reads and wakes the built-in controllers of Pods. Reads are consistent, and nothing is cached.
package struct ControllerClient: Sendable {
  /// The only field that the chart's admission policy lets the webhook change.
  private static let wakeAnnotation = "hippocampus.kaidotio.github.io/woken-at"

  private let client: KubernetesClient

  package init(_ client: KubernetesClient) { self.client = client }

  /// Returns a controller, or nil if it does not exist or its kind is not built in.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func get(_ reference: ControllerReference) async throws(KubernetesError) -> PodController?
  {
    guard let path = reference.path, let root = try await client.object(at: path) else {
      return nil
    }
    return try PodController(kind: reference.kind, decoding: root)
  }

  /// Passes each controller of the cluster to `receive`, page by page.
  ///
  /// - Throws: `KubernetesError` at the first kind that cannot be listed.
  package func list(_ receive: (PodController) -> Void) async throws(KubernetesError) {
    for kind in BuiltInKind.podControllers {
      _ = try await client.list(kind.all) { node throws(KubernetesError) in
        receive(try PodController(kind: kind.rawValue, decoding: node))
      }
    }
  }

  /// Counts the unfinished Pods of a controller's workload that lack a label. That includes
  /// terminating Pods, and those of other revisions.
  ///
  /// - Returns: The number, and the first three in the order of their names, with terminating Pods
  ///   last. There are none if ``get(_:)`` would return nil, or for a Job without a CronJob.
  /// - Throws: `KubernetesError` if the controller or the Pods cannot be read.
  package func pods(
    ofWorkload reference: ControllerReference, lacking label: String
  ) async throws(KubernetesError) -> (count: Int, first: [PodReference]) {
    guard reference.kind != "Job" || reference.mayBeScheduledJob,
      let labels = try await get(reference)?.workloadLabels
    else { return (0, []) }
    let selector = (labels + ["!\(label)"]).joined(separator: ",")
    var count = 0
    var staying: [PodReference] = []
    var leaving: [PodReference] = []
    _ = try await client.list(.unfinishedPods(namespace: reference.namespace, label: selector)) {
      node throws(KubernetesError) in
      let pod = try KubernetesPod(decoding: node)
      guard (try? pod.controller())?.workload == reference.workload else { return }
      count += 1
      if pod.isBeingDeleted {
        leaving = Array((leaving + [pod.reference]).prefix(3))
      } else {
        staying = Array((staying + [pod.reference]).prefix(3))
      }
    }
    return (count, Array((staying + leaving).prefix(3)))
  }

  /// Changes an annotation, so that the controller tries at once to create its Pods, whatever its
  /// backoff. Does nothing if ``get(_:)`` would return nil.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func wake(
    _ reference: ControllerReference, at unixMilliseconds: Int
  ) async throws(KubernetesError) {
    guard let path = reference.path else { return }
    let time = RFC3339Timestamp.text(unixMilliseconds: unixMilliseconds)
    let patch: JSONValue = ["metadata": ["annotations": [Self.wakeAnnotation: .string(time)]]]
    try await client.change(
      .init(
        method: .PATCH, target: path, body: patch.encoded,
        contentType: "application/merge-patch+json", timeout: .seconds(5)))
  }
}
